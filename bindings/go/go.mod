module drax/bindings/go

go 1.19

require github.com/docker/libkv v0.2.1
