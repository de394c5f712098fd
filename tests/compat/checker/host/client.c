/* client.c: a program that needs the client library. */
#include <drax.h>

int main(void) {
    return !drax_version();
}
