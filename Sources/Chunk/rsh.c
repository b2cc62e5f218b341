// Runs a command in another rank, through the daemon; `RemoteShell` is the other end.
//
// It sends the host and the command, each NUL-terminated, and then its standard input. It receives
// frames: a kind, a big-endian 32-bit number, and for output that many bytes.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "ranks.h"
#include "system.h"

enum { frame_output = 1, frame_errors = 2, frame_exit = 3 };
enum { own_failure = 255, buffer_size = 64 << 10 };
// Connecting is retried, since the daemon may be restarting.
enum { connect_wait_ms_max = 60 * 1000, connect_interval_us = 20 * 1000 };

static int connection;

static _Noreturn void give_up(const char *message) {
    fprintf(stderr, "magpie-rsh: %s\n", message);
    exit(own_failure);
}

static void connect_to_daemon(void) {
    struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = RANK_FOLDER "/socket"};
    connection = socket(AF_UNIX, SOCK_STREAM, 0);
    uint64_t end = now_ms() + connect_wait_ms_max;
    while (connect(connection, (struct sockaddr *)&address, sizeof address) != 0) {
        if ((errno != ENOENT && errno != ECONNREFUSED) || now_ms() > end)
            give_up("cannot reach the daemon of this node; check that it runs, and see its log");
        usleep(connect_interval_us);
    }
}

// Send errors are ignored: the daemon has then sent an error message, which is read later.
static void send_word(const char *word, char end) {
    size_t left = strlen(word);
    for (ssize_t sent; left > 0 && (sent = send(connection, word, left, MSG_NOSIGNAL)) > 0; word += sent)
        left -= (size_t)sent;
    send(connection, &end, 1, MSG_NOSIGNAL);
}

static void receive(unsigned char *bytes, size_t left) {
    for (ssize_t size; left > 0; bytes += size, left -= (size_t)size)
        if ((size = read(connection, bytes, left)) <= 0)
            give_up("the daemon of this node stopped before the command had ended");
}

static void write_all(int stream, const unsigned char *bytes, size_t left) {
    while (left > 0) {
        ssize_t size = write(stream, bytes, left);
        if (size >= 0) {
            bytes += size;
            left -= (size_t)size;
        } else if (errno == EAGAIN) {
            poll(&(struct pollfd){stream, POLLOUT, 0}, 1, -1);
        } else {
            perror("magpie-rsh: could not write the command's output");
            exit(own_failure);
        }
    }
}

// Handles one frame; returns the exit code, or -1 if more follow.
static int take_frame(void) {
    static unsigned char bytes[buffer_size];
    unsigned char head[5];
    receive(head, sizeof head);
    uint32_t number = 0;
    for (size_t index = 1; index < sizeof head; index++) number = number << 8 | head[index];
    if (head[0] == frame_exit) return (int)(number & 255);
    for (uint32_t size; number > 0; number -= size) {
        size = number < sizeof bytes ? number : sizeof bytes;
        receive(bytes, size);
        write_all(head[0] == frame_output ? STDOUT_FILENO : STDERR_FILENO, bytes, size);
    }
    return -1;
}

// Never blocks on sending input: the command may first want its output read.
static int relay(bool has_input) {
    static char input[buffer_size];
    ssize_t start = 0, end = 0;
    int code = -1;
    if (!has_input) shutdown(connection, SHUT_WR);
    while (code < 0) {
        bool is_sending = has_input && start < end;
        struct pollfd polled[] = {{connection, is_sending ? POLLIN | POLLOUT : POLLIN, 0},
                                  {has_input && !is_sending ? STDIN_FILENO : -1, POLLIN, 0}};
        if (poll(polled, 2, -1) < 0) continue;
        if (polled[0].revents & POLLOUT) {
            ssize_t sent = send(connection, input + start, (size_t)(end - start), MSG_DONTWAIT | MSG_NOSIGNAL);
            if (sent >= 0) start += sent;
            else has_input = errno == EAGAIN;
        } else if (polled[1].revents != 0) {
            start = 0;
            end = read(STDIN_FILENO, input, sizeof input);
            has_input = end > 0 || (end < 0 && errno == EAGAIN);
            if (!has_input) shutdown(connection, SHUT_WR);
        }
        if (polled[0].revents & ~POLLOUT) code = take_frame();
    }
    return code;
}

int run_remote_shell(char **arguments) {
    // Open /dev/null on closed standard streams, so that the socket can't take their numbers.
    for (int stream = 0; stream <= STDERR_FILENO; stream++)
        if (fcntl(stream, F_GETFD) < 0 && open("/dev/null", O_RDWR) < 0) return own_failure;
    bool has_input = arguments[0] == NULL || strcmp(arguments[0], "-n") != 0;
    if (!has_input) arguments++;
    if (arguments[0] == NULL || arguments[0][0] == '-' || arguments[1] == NULL)
        give_up("usage: magpie-rsh [-n] HOST COMMAND...");
    connect_to_daemon();
    send_word(arguments[0], 0);
    for (char **word = arguments + 1; *word != NULL; word++) send_word(*word, word[1] == NULL ? 0 : ' ');
    return relay(has_input);
}
