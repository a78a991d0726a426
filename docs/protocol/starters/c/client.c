/* A small chat client to begin your own from. On Debian:
 *
 *     apt install gcc libzmq3-dev libmsgpack-dev && cc client.c -o client -lzmq -lmsgpackc
 *     ./client USER CHANNEL [BROKER] [PROXY]
 *
 * What you type goes to the channel, `/message bia text` to bia alone. */

#include "course.h"

#define ANSWER_MS 10000 /* the broker answers within 5 s, whatever happens behind it */
#define SILENCE_MS 5000 /* after so long without a publication, ask whether one was lost */

static void *broker;
static const char *broker_address;
static struct message reply;

/* Sends a request until it has a good answer, and returns its data. */
static msgpack_object ask(const char *service, ...)
{
    msgpack_object none = {.type = MSGPACK_OBJECT_NIL};
    for (int attempt = 0; attempt < 3; attempt++) {
        bool more;
        char code[32];
        va_list pairs;
        va_start(pairs, service);
        send_texts(broker, service, pairs);
        va_end(pairs);
        forget(&reply);
        if (!receive(broker, &reply, &more)) {
            zmq_close(broker); /* a REQ socket that waits for an answer can send nothing else */
            broker = open_socket(ZMQ_REQ, broker_address, ANSWER_MS);
            continue;
        }
        text(get(reply.data, "code"), code, sizeof code);
        if (strcmp(code, "unknown") && strcmp(code, "no_quorum") && strcmp(code, "no_coordinator") && strcmp(code, "overloaded"))
            return reply.data;
    }
    return reply.data.type == MSGPACK_OBJECT_MAP ? reply.data : none;
}

/* An id for a write: it happens once however often it is sent, because every attempt has the same. */
static const char *new_id(void)
{
    static char id[64];
    static unsigned count;
    snprintf(id, sizeof id, "%x-%lx-%x", getpid(), (long)(now() * 1000), count++);
    return id;
}

static void complain(msgpack_object answer)
{
    char status[16], why[1000];
    if (answer.type != MSGPACK_OBJECT_MAP)
        puts("! no answer");
    else if (strcmp(text(get(answer, "status"), status, sizeof status), "erro") == 0)
        printf("! %s\n", text(get(answer, "description"), why, sizeof why));
}

/* What is published under one name, in order and without holes. */
struct topic {
    char name[200];
    const char *kind;
    long last; /* seq of the last message shown, -1 at first */
};

/* Reads from history what came behind the last message; at first, the latest ones. */
static void catch_up(struct topic *topic)
{
    for (bool more = true; more;) {
        char place[32], user[200], said[5000];
        snprintf(place, sizeof place, "\1%ld", topic->last < 0 ? 10 : topic->last);
        msgpack_object page = ask("history", topic->kind, topic->name, topic->last < 0 ? "limit" : "after", place, NULL);
        msgpack_object rows = get(page, "messages"), further = get(page, "more");
        more = further.type == MSGPACK_OBJECT_BOOLEAN && further.via.boolean && topic->last >= 0;
        topic->last = topic->last < 0 ? 0 : topic->last;
        for (unsigned i = 0; rows.type == MSGPACK_OBJECT_ARRAY && i < rows.via.array.size; i++) {
            msgpack_object row = rows.via.array.ptr[i];
            topic->last = (long)number(get(row, "seq"));
            text(get(row, strcmp(topic->kind, "user") ? "user" : "src"), user, sizeof user);
            printf("%s %s: ", topic->name, user);
            for (char *at = text(get(row, "message"), said, sizeof said); *at; at++)
                printf(*at == '\n' ? "\n    " : "%c", *at);
            putchar('\n');
        }
    }
}

static void say(const char *user, const char *channel, char *line)
{
    char *said = strncmp(line, "/message ", 9) == 0 ? strchr(line + 9, ' ') : NULL;
    line[strcspn(line, "\r\n")] = 0;
    if (said) {
        *said = 0;
        complain(ask("message", "src", user, "dst", line + 9, "message", said + 1, "id", new_id(), NULL));
    } else if (line[0] == '/') { /* a mistyped /message must not be published */
        puts("To write to one person: /message bia text");
    } else if (line[0]) {
        complain(ask("publish", "user", user, "channel", channel, "message", line, "id", new_id(), NULL));
    }
}

int main(int count, char **words)
{
    char line[5000];
    const char *user = count > 1 ? words[1] : "ana", *channel = count > 2 ? words[2] : "geral";
    struct topic topics[2] = {{.kind = "channel", .last = -1}, {.kind = "user", .last = -1}};
    context = zmq_ctx_new();
    setvbuf(stdout, NULL, _IOLBF, 0);
    setvbuf(stdin, NULL, _IONBF, 0); /* so that zmq_poll sees every line that waits */
    broker_address = count > 3 ? words[3] : "tcp://127.0.0.1:5555";
    broker = open_socket(ZMQ_REQ, broker_address, ANSWER_MS);
    zmq_msg_init(&reply.frame);
    msgpack_unpacked_init(&reply.unpacked);

    /* Names as they are stored, and published under; "erro" for a channel that exists is fine. */
    complain(ask("login", "user", user, "id", new_id(), NULL));
    text_or(user, get(reply.data, "user"), topics[1].name, sizeof topics[1].name);
    text_or(channel, get(ask("channel", "channel", channel, NULL), "channel"), topics[0].name, sizeof topics[0].name);
    void *proxy = open_socket(ZMQ_SUB, count > 4 ? words[4] : "tcp://127.0.0.1:5558", -1);
    for (int i = 0; i < 2; i++) {
        zmq_setsockopt(proxy, ZMQ_SUBSCRIBE, topics[i].name, strlen(topics[i].name));
        catch_up(&topics[i]);
    }
    for (;;) {
        zmq_pollitem_t waiting[] = {{proxy, 0, ZMQ_POLLIN, 0}, {NULL, STDIN_FILENO, ZMQ_POLLIN, 0}};
        int ready = zmq_poll(waiting, 2, SILENCE_MS);
        if (waiting[1].revents) {
            if (!fgets(line, sizeof line, stdin))
                return 0;
            say(topics[1].name, topics[0].name, line);
        }
        if (ready > 0 && !waiting[0].revents)
            continue;
        char heard[200] = "";
        for (bool more = ready > 0; more;) { /* the topic, and a map: anybody can publish anything */
            struct message part;
            receive(proxy, &part, &more);
            size_t size = zmq_msg_size(&part.frame);
            if (!heard[0] && size < sizeof heard)
                memcpy(heard, zmq_msg_data(&part.frame), size);
            forget(&part);
        }
        /* SUB matches prefixes: "ana" also hears "anabela". Messages may be lost: a publication says only that it is
         * worth asking. */
        for (int i = 0; i < 2; i++)
            if (ready <= 0 || strcmp(topics[i].name, heard) == 0)
                catch_up(&topics[i]);
    }
}
