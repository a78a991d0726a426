/* What client and server share: requests in MessagePack through ZeroMQ. */

#include <msgpack.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include <zmq.h>

#define CLOCK_MAX 2147483648.0 /* a greater Lamport timestamp is a mistake, and would spoil ours for ever */

static void *context;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* for the clocks, and what a server stores */
static long lamport;
static double offset; /* what the clocks of the servers have more than this machine's (s) */

static double now(void)
{
    struct timespec time;
    clock_gettime(CLOCK_REALTIME, &time);
    return (double)time.tv_sec + (double)time.tv_nsec / 1e9 + offset;
}

static void *open_socket(int type, const char *address, int timeout_ms)
{
    int linger = 0;
    void *socket = zmq_socket(context, type);
    zmq_setsockopt(socket, ZMQ_LINGER, &linger, sizeof linger);
    zmq_setsockopt(socket, ZMQ_RCVTIMEO, &timeout_ms, sizeof timeout_ms);
    if (address && zmq_connect(socket, address) != 0) {
        fprintf(stderr, "this is no address: %s\n", address);
        exit(1);
    }
    return socket;
}

/* A message that was received. What `get` returns points into it. */
struct message {
    zmq_msg_t frame;
    msgpack_unpacked unpacked;
    msgpack_object data;
    char service[32];
};

static msgpack_object get(msgpack_object map, const char *key)
{
    msgpack_object nil = {.type = MSGPACK_OBJECT_NIL};
    for (unsigned i = 0; map.type == MSGPACK_OBJECT_MAP && i < map.via.map.size; i++) {
        msgpack_object found = map.via.map.ptr[i].key;
        if (found.type == MSGPACK_OBJECT_STR && found.via.str.size == strlen(key) &&
            memcmp(found.via.str.ptr, key, strlen(key)) == 0)
            return map.via.map.ptr[i].val;
    }
    return nil;
}

static double number(msgpack_object value)
{
    if (value.type == MSGPACK_OBJECT_POSITIVE_INTEGER)
        return (double)value.via.u64;
    return value.type == MSGPACK_OBJECT_FLOAT64 || value.type == MSGPACK_OBJECT_FLOAT32 ? value.via.f64 : 0;
}

/* Copies a text, empty if there is none, and returns it. */
static char *text(msgpack_object value, char *to, size_t size)
{
    size_t length = value.type == MSGPACK_OBJECT_STR ? value.via.str.size : 0;
    length = length < size ? length : size - 1;
    memcpy(to, length ? value.via.str.ptr : "", length);
    to[length] = 0;
    return to;
}

/* Like text, for a field that only some servers send. Inline, because not every program uses it. */
static inline void text_or(const char *otherwise, msgpack_object value, char *to, size_t size)
{
    if (!*text(value, to, size))
        snprintf(to, size, "%s", otherwise);
}

/* Receives one frame and follows its clock; false if nothing came in time. `more`: whether another frame follows. */
static bool receive(void *socket, struct message *message, bool *more)
{
    size_t used = 0;
    zmq_msg_init(&message->frame);
    msgpack_unpacked_init(&message->unpacked);
    message->data.type = MSGPACK_OBJECT_NIL;
    strcpy(message->service, "error");
    if (zmq_msg_recv(&message->frame, socket, 0) < 0)
        return false;
    *more = zmq_msg_more(&message->frame);
    if (msgpack_unpack_next(&message->unpacked, zmq_msg_data(&message->frame), zmq_msg_size(&message->frame), &used) > 0) {
        msgpack_object all = message->unpacked.data;
        if (get(all, "service").type == MSGPACK_OBJECT_STR)
            text(get(all, "service"), message->service, sizeof message->service);
        message->data = get(all, "data");
        double heard = number(get(message->data, "clock"));
        pthread_mutex_lock(&lock);
        if (heard > lamport && heard <= CLOCK_MAX)
            lamport = (long)heard;
        pthread_mutex_unlock(&lock);
    }
    return true;
}

static void forget(struct message *message)
{
    msgpack_unpacked_destroy(&message->unpacked);
    zmq_msg_close(&message->frame);
}

static void put(msgpack_packer *packer, const char *word)
{
    msgpack_pack_str_with_body(packer, word, strlen(word));
}

/* Begins a message whose data has `fields` more entries than its stamps. */
static void begin(msgpack_sbuffer *buffer, msgpack_packer *packer, const char *service, size_t fields)
{
    msgpack_sbuffer_init(buffer);
    msgpack_packer_init(packer, buffer, msgpack_sbuffer_write);
    msgpack_pack_map(packer, 2);
    put(packer, "service");
    put(packer, service);
    put(packer, "data");
    msgpack_pack_map(packer, fields + 2);
    pthread_mutex_lock(&lock);
    put(packer, "clock");
    msgpack_pack_int64(packer, ++lamport);
    pthread_mutex_unlock(&lock);
    put(packer, "timestamp");
    msgpack_pack_double(packer, now());
}

static void finish(void *socket, msgpack_sbuffer *buffer)
{
    zmq_send(socket, buffer->data, buffer->size, 0);
    msgpack_sbuffer_destroy(buffer);
}

/* Sends a message with pairs of texts, ended by NULL. After '\1' comes a whole number. */
static void send_texts(void *socket, const char *service, va_list pairs)
{
    msgpack_sbuffer buffer;
    msgpack_packer packer;
    const char *words[16];
    size_t count = 0;
    while ((words[count] = va_arg(pairs, const char *)) != NULL)
        count++;
    begin(&buffer, &packer, service, count / 2);
    for (size_t i = 0; i < count; i++)
        if (words[i][0] == '\1')
            msgpack_pack_int64(&packer, atol(words[i] + 1));
        else
            put(&packer, words[i]);
    finish(socket, &buffer);
}
