// A program administers its nodes, and so does drax-cli, although it cannot use their transport.

package drax_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"drax/bindings/go/client"
	"drax/bindings/go/node"
)

func cliProgram(t *testing.T) string {
	program := os.Getenv("DRAX_TEST_CLI")
	if program == "" {
		t.Skip("DRAX_TEST_CLI does not name drax-cli")
	}
	return program
}

// The steps of docs/EMBEDDING.md.
func TestClusterIsRestoredFromABackup(t *testing.T) {
	file := filepath.Join(t.TempDir(), "backup")
	var network memoryNetwork
	old := start(t, network.config("old", ""))
	check(t, old.KVStore().Put("saved", []byte("value"), nil))
	check(t, old.KVStore().FinishUpgrade(patient(t)))
	revision, err := old.SaveSnapshot(file)
	check(t, err)
	if revision != 1 {
		t.Fatalf("the snapshot has revision %d", revision)
	}
	_, err = old.SaveSnapshot(file + "/below")
	mentions(t, err, "cannot write")
	old.Shutdown()
	if old.KVStore().FinishUpgrade(patient(t)) == nil {
		t.Fatal("a node that has stopped finished an upgrade")
	}
	mentions(t, node.Restore(file, old.Home()), old.Home())

	restored := network.config("a", "a,b,c")
	restored.Home = filepath.Join(t.TempDir(), "restored")
	check(t, node.Restore(file, restored.Home))
	start(t, restored)
	start(t, network.config("b", "a,b,c"))
	last := start(t, network.config("c", "a,b,c"))
	check(t, last.WaitVoters(patient(t), 3))
	_, err = last.KVStore().Get("saved")
	check(t, err)
}

func TestNodeWithANewSecretIsSavedWhenStopped(t *testing.T) {
	top := t.TempDir()
	key, file, old, restored := top+"/key", top+"/file", top+"/old", top+"/restored"
	check(t, node.NewKey(key))
	mentions(t, node.NewKey(key), key)
	open := func(home string) (*node.Node, *client.Client) {
		n, err := node.Start(map[string]string{"home": home, "key": key})
		check(t, err)
		t.Cleanup(n.Stop)
		store := n.KVStore(time.Minute)
		t.Cleanup(store.Close)
		return n, store
	}
	survivor, store := open(old)
	check(t, store.Put("saved", []byte("value"), nil))
	survivor.Stop()
	_, err := node.SaveStopped(file+"/below", old, nil)
	mentions(t, err, "cannot write")
	saved, err := node.SaveStopped(file, old, node.LogTo(os.Stderr))
	check(t, err)
	if saved.Revision != 1 || saved.Term == 0 || saved.Index == 0 {
		t.Fatalf("saved %+v", saved)
	}
	check(t, node.Restore(file, restored))
	_, store = open(restored)
	_, err = store.Get("saved")
	check(t, err)
}

func TestClusterIsAdministeredThroughItsDirectories(t *testing.T) {
	program := cliProgram(t)
	nodes, _ := trioOverTLS(t)
	cli := func(words ...string) (string, error) {
		words = append([]string{"--endpoints", nodes[1].Home()}, words...)
		output, err := exec.CommandContext(patient(t), program, words...).Output()
		return string(output), err
	}
	_, err := cli("snapshot", "save", filepath.Join(t.TempDir(), "backup"))
	check(t, err)
	_, err = cli("upgrade", "finish")
	check(t, err)
	eventually(t, "a verified node", func() bool {
		rows, err := cli("--timeout", "500ms", "verify")
		return err == nil && strings.Contains(rows, nodes[1].Addr()+"\tok") &&
			strings.Count(rows, "\tskipped\t") == 2
	})
	eventually(t, "no finding except about this machine's disk", func() bool {
		findings, err := cli("--timeout", "500ms", "doctor")
		return err == nil || regexp.MustCompile(`^((disk|space):.*\n)+$`).MatchString(findings)
	})
	nodes[2].Shutdown()
	eventually(t, "a finding about the stopped node", func() bool {
		findings, _ := cli("--timeout", "500ms", "doctor")
		return strings.Contains(findings, "down: "+nodes[2].Addr())
	})
}
