#define _GNU_SOURCE
#include "CShims.h"
#include <errno.h>
#include <net/route.h>
#include <netinet/in.h>
#include <pthread.h>
#include <sched.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

struct socket_order {
    int namespace, family, socket, error;
};

static void *make_socket(void *argument) {
    struct socket_order *order = argument;
    if (order->namespace < 0 || setns(order->namespace, CLONE_NEWNET) == 0)
        order->socket = socket(order->family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    order->error = errno;
    return NULL;
}

int magpie_socket_in(int namespace, int family) {
    struct socket_order order = {.namespace = namespace, .family = family, .socket = -1};
    // Use a throwaway thread: a rootless daemon can't return to the host's network namespace.
    pthread_t thread;
    int status = pthread_create(&thread, NULL, make_socket, &order);
    if (status == 0) pthread_join(thread, NULL);
    errno = status == 0 ? order.error : status;
    return order.socket;
}

int magpie_add_unreachable_route(int socket, uint32_t address, uint32_t mask) {
    struct rtentry route = {.rt_flags = RTF_UP | RTF_REJECT};
    struct sockaddr_in part = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(address)};
    memcpy(&route.rt_dst, &part, sizeof part);
    part.sin_addr.s_addr = htonl(mask);
    memcpy(&route.rt_genmask, &part, sizeof part);
    return ioctl(socket, SIOCADDRT, &route);
}
