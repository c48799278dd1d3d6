/* server COOKIE: the C node app@10.20.0.2. It prints a line for each connection that brings more than ticks. */
#include <arpa/inet.h>
#include <ei.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

int main(int argc, char **argv) {
    struct in_addr address = {inet_addr("10.20.0.2")};
    ei_cnode node;
    ErlConnect peer;
    int port = 0, listener, fd;
    char byte = 0;

    signal(SIGPIPE, SIG_IGN);
    if (argc != 2 || ei_init() != 0) return 1;
    if (ei_connect_xinit(&node, "10.20.0.2", "app", "app@10.20.0.2", &address, argv[1], 7) < 0) return 2;
    if ((listener = ei_listen(&node, &port, 5)) < 0 || ei_publish(&node, port) < 0) return 3;

    for (;;) {
        if ((fd = ei_accept(&node, listener, &peer)) < 0) continue;
        if (fork() == 0) break;
        close(fd);
    }
    /* A tick is four zeros. */
    while (byte == 0 && read(fd, &byte, 1) == 1) {}
    if (byte != 0) printf("a message from %s\n", peer.nodename);
    return 0;
}
