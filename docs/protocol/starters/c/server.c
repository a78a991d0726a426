/* A small server to begin your own from. On Debian:
 *
 *     apt install gcc libzmq3-dev libmsgpack-dev && cc server.c -o server -lzmq -lmsgpackc
 *     ./server NAME [BROKER] [PROXY] [REFERENCE] [PROXY_SUB]
 *
 * Start `coreto up --foreign-servers` before, and several of these if you like. Each stores everything in a file of its
 * own, sends it to the others, and fetches from them what it missed. */

#include "course.h"
#include <msgpack/fbuffer.h>

#define ANSWER_MS 2000 /* a server that needs longer is taken for dead */
#define SYNC_EVERY 10  /* requests */
#define EVENTS_MAX 100000
#define OTHERS_MAX 64

/* What is stored: events, the same at every server, though perhaps in another order. */
struct event {
    char id[64], service[12], name[200], user[200], *message;
};
struct other {
    char name[64], address[128];
    long seen; /* how many of its events we have */
};
static struct event events[EVENTS_MAX];
static struct other others[OTHERS_MAX];
static long events_count;
static int others_count;
static char coordinator[64];
static const char *name, *proxy, *reference;
static FILE *file;

/* Waits for a reply, and closes the socket: without a reply it could send nothing else. Call `forget` afterwards. */
static bool replied(void *socket, struct message *reply)
{
    bool more, came = receive(socket, reply, &more);
    zmq_close(socket);
    return came;
}

/* Asks another program; false if there is no reply in time. */
static bool ask(const char *address, struct message *reply, const char *service, ...)
{
    void *socket = open_socket(ZMQ_REQ, address, ANSWER_MS);
    va_list pairs;
    va_start(pairs, service);
    send_texts(socket, service, pairs);
    va_end(pairs);
    return replied(socket, reply);
}

static void pack_event(msgpack_packer *packer, const struct event *event, long seq)
{
    const char *pairs[] = {"id", event->id, "service", event->service, "name", event->name, "user", event->user,
                           "message", event->message};
    msgpack_pack_map(packer, 6);
    for (int i = 0; i < 10; i++)
        put(packer, pairs[i]);
    put(packer, "seq");
    msgpack_pack_int64(packer, seq);
}

/* Stores an event that is new, on the disk first. */
static void store(struct event event, bool is_on_disk)
{
    pthread_mutex_lock(&lock);
    bool is_new = event.id[0] && events_count < EVENTS_MAX;
    for (long i = 0; i < events_count && is_new; i++)
        is_new = strcmp(events[i].id, event.id) != 0;
    if (is_new && !is_on_disk) {
        msgpack_packer packer;
        msgpack_packer_init(&packer, file, msgpack_fbuffer_write);
        pack_event(&packer, &event, 0);
        fflush(file);
    }
    if (is_new)
        events[events_count++] = event;
    pthread_mutex_unlock(&lock);
}

static void store_map(msgpack_object map, bool is_on_disk)
{
    struct event event;
    char message[5000];
    text(get(map, "id"), event.id, sizeof event.id);
    text(get(map, "service"), event.service, sizeof event.service);
    text(get(map, "name"), event.name, sizeof event.name);
    text(get(map, "user"), event.user, sizeof event.user);
    event.message = strdup(text(get(map, "message"), message, sizeof message));
    store(event, is_on_disk);
}

static int list(struct other *found)
{
    pthread_mutex_lock(&lock);
    int count = others_count;
    memcpy(found, others, sizeof others);
    pthread_mutex_unlock(&lock);
    return count;
}

/* Stores an event here and at the other servers, before the client gets its reply. */
static void write_event(const char *service, const char *target, const char *user, const char *message)
{
    static unsigned count;
    struct event event = {.message = strdup(message)};
    struct other found[OTHERS_MAX];
    snprintf(event.id, sizeof event.id, "%.30s-%lx-%x", name, (long)now(), count++);
    snprintf(event.service, sizeof event.service, "%s", service);
    snprintf(event.name, sizeof event.name, "%s", target);
    snprintf(event.user, sizeof event.user, "%s", user);
    store(event, false);
    for (int i = list(found) - 1; i >= 0; i--) {
        struct message reply;
        msgpack_sbuffer buffer;
        msgpack_packer packer;
        void *socket = open_socket(ZMQ_REQ, found[i].address, ANSWER_MS);
        begin(&buffer, &packer, "store", 1);
        put(&packer, "events");
        msgpack_pack_array(&packer, 1);
        pack_event(&packer, &event, 0);
        finish(socket, &buffer);
        replied(socket, &reply);
        forget(&reply);
    }
}

/* Whether an event is of this service, and for this name; NULL stands for any. */
static bool fits(const struct event *event, const char *service, const char *target)
{
    return (!service || !strcmp(event->service, service)) && (!target || !strcmp(event->name, target));
}

static bool has(const char *service, const char *target)
{
    bool found = false;
    pthread_mutex_lock(&lock);
    for (long i = 0; i < events_count && !found; i++)
        found = fits(&events[i], service, target);
    pthread_mutex_unlock(&lock);
    return found;
}

/* Replies with a list of at most 100 events that fit, or of all their names; below zero, `first` counts from the end. */
static void reply_list(void *socket, const char *asked, const char *service, const char *target, long first)
{
    msgpack_sbuffer buffer;
    msgpack_packer packer;
    bool only_names = !strcmp(asked, "users") || !strcmp(asked, "channels");
    long count = 0, place = 0;
    begin(&buffer, &packer, asked, 1);
    put(&packer, strcmp(asked, "history") ? asked : "messages");
    pthread_mutex_lock(&lock);
    for (long i = 0; i < events_count; i++)
        count += fits(&events[i], service, target);
    first = first < 0 ? first + count : first;
    first = first < 0 ? 0 : first > count ? count : first;
    long last = only_names || first + 100 > count ? count : first + 100;
    msgpack_pack_array(&packer, last - first);
    for (long i = 0; i < events_count && place < last; i++)
        if (fits(&events[i], service, target) && place++ >= first) {
            if (only_names)
                put(&packer, events[i].name);
            else
                pack_event(&packer, &events[i], place);
        }
    pthread_mutex_unlock(&lock);
    finish(socket, &buffer);
}

/* Sends pairs of texts, ended by NULL, as a reply or a publication. */
static void reply(void *socket, const char *service, ...)
{
    va_list pairs;
    va_start(pairs, service);
    send_texts(socket, service, pairs);
    va_end(pairs);
}

static void refuse(void *socket, const char *service, const char *why)
{
    reply(socket, service, "status", "erro", "description", why, "message", why, NULL);
}

static void serve_client(void *socket, void *news, struct message *request)
{
    const char *service = request->service;
    bool is_direct = !strcmp(service, "message"), is_login = !strcmp(service, "login");
    char user[200], target[200], said[5000];
    text(get(request->data, is_direct ? "src" : "user"), user, sizeof user);
    text(get(request->data, is_direct ? "dst" : is_login ? "user" : "channel"), target, sizeof target);
    text(get(request->data, "message"), said, sizeof said);
    if (!strcmp(service, "users")) {
        reply_list(socket, service, "login", NULL, 0);
    } else if (!strcmp(service, "channels")) {
        reply_list(socket, service, "channel", NULL, 0);
    } else if (!strcmp(service, "history")) {
        msgpack_object after = get(request->data, "after");
        long first = after.type == MSGPACK_OBJECT_NIL ? -10 : (long)number(after);
        reply_list(socket, service, target[0] ? "publish" : "message", target[0] ? target : user, first);
    } else if (is_login || !strcmp(service, "channel")) {
        bool is_known = has(service, target);
        if (!target[0] || !strcmp(target, "servers") || (is_known && !is_login))
            return refuse(socket, service, "este nome não pode ser usado, ou já existe");
        if (!is_known)
            write_event(service, target, "", "");
        reply(socket, service, "status", "sucesso", NULL);
    } else if (is_direct || !strcmp(service, "publish")) {
        if (!user[0] || !has(is_direct ? "login" : "channel", target))
            return refuse(socket, service, "não existe, ou falta algo");
        write_event(service, target, user, said);
        zmq_send(news, target, strlen(target), ZMQ_SNDMORE);
        reply(news, service, is_direct ? "src" : "user", user, is_direct ? "dst" : "channel", target, "message", said, NULL);
        reply(socket, service, "status", "OK", NULL);
    } else {
        refuse(socket, service, "não conheço este serviço");
    }
}

static void serve_server(void *socket, void *news, struct message *request)
{
    msgpack_object found = get(request->data, "events"), time = get(request->data, "time");
    (void)news;
    if (!strcmp(request->service, "events"))
        return reply_list(socket, "events", NULL, NULL, (long)number(get(request->data, "after")));
    if (!strcmp(request->service, "clock")) {
        msgpack_sbuffer buffer;
        msgpack_packer packer;
        if (time.type != MSGPACK_OBJECT_NIL)
            offset += number(time) - now();
        begin(&buffer, &packer, "clock", 1);
        put(&packer, "time");
        msgpack_pack_double(&packer, now());
        return finish(socket, &buffer);
    }
    for (unsigned i = 0; found.type == MSGPACK_OBJECT_ARRAY && i < found.via.array.size; i++)
        store_map(found.via.array.ptr[i], false);
    reply(socket, request->service, "status", "OK", "coordinator", coordinator, NULL);
}

/* Takes the time of the coordinator. */
static void synchronise(void)
{
    struct other found[OTHERS_MAX];
    struct message shown;
    for (int i = list(found) - 1; i >= 0; i--)
        if (!strcmp(found[i].name, coordinator)) {
            if (ask(found[i].address, &shown, "clock", NULL))
                offset += number(get(shown.data, "time")) - now();
            forget(&shown);
        }
}

/* Replies to each request exactly once: a REP socket that skips one never gets another. */
static void answer(void *socket, void (*serve)(void *, void *, struct message *))
{
    void *news = open_socket(ZMQ_PUB, proxy, -1); /* made once: what is sent before it is connected is lost */
    for (int requests = 1;; requests++) {
        struct message request;
        bool more;
        receive(socket, &request, &more);
        serve(socket, news, &request);
        forget(&request);
        if (requests % SYNC_EVERY == 0)
            synchronise();
    }
}

static void *answer_clients(void *socket)
{
    answer(socket, serve_client);
    return NULL;
}

static void *answer_servers(void *socket)
{
    answer(socket, serve_server);
    return NULL;
}

/* Fetches what another server has and we lack; returns whether it lives. */
static bool fetch(struct other *other)
{
    for (;;) {
        struct message page;
        char after[32];
        snprintf(after, sizeof after, "\1%ld", other->seen);
        bool lives = ask(other->address, &page, "events", "after", after, NULL);
        msgpack_object found = get(page.data, "events");
        unsigned count = found.type == MSGPACK_OBJECT_ARRAY ? found.via.array.size : 0;
        for (unsigned i = 0; i < count; i++)
            store_map(found.via.array.ptr[i], false);
        other->seen += count;
        forget(&page);
        if (!count)
            return lives;
    }
}

/* Says that we live, and finds the others. Of all that live, the one with the highest rank coordinates. */
static void look_around(void *news, const char *address)
{
    struct other found[OTHERS_MAX] = {0};
    struct message listed;
    char former[64], best[64] = "";
    double highest = 0;
    int count = 0;
    ask(reference, &listed, "heartbeat", "user", name, "address", address, NULL);
    forget(&listed);
    ask(reference, &listed, "list", NULL);
    msgpack_object rows = get(listed.data, "list");
    for (unsigned i = 0; rows.type == MSGPACK_OBJECT_ARRAY && i < rows.via.array.size && count < OTHERS_MAX; i++) {
        struct other *other = &found[count];
        double rank = number(get(rows.via.array.ptr[i], "rank"));
        text(get(rows.via.array.ptr[i], "name"), other->name, sizeof other->name);
        text(get(rows.via.array.ptr[i], "addr"), other->address, sizeof other->address);
        other->seen = 0;
        for (int j = 0; j < others_count; j++)
            if (!strcmp(others[j].name, other->name))
                other->seen = others[j].seen;
        bool is_other = strcmp(other->name, name) != 0;
        if (is_other && !fetch(other))
            continue;
        if (rank > highest) {
            highest = rank;
            strcpy(best, other->name);
        }
        count += is_other;
    }
    forget(&listed);
    pthread_mutex_lock(&lock);
    memcpy(others, found, sizeof found);
    others_count = count;
    strcpy(former, coordinator);
    strcpy(coordinator, best);
    pthread_mutex_unlock(&lock);
    if (!strcmp(best, name) && strcmp(former, name)) {
        for (int i = 0; i < count; i++) { /* the assignment's election: ask the others, then announce the winner */
            struct message answer;
            ask(found[i].address, &answer, "election", NULL);
            forget(&answer);
        }
        zmq_send(news, "servers", 7, ZMQ_SNDMORE);
        reply(news, "election", "coordinator", name, NULL);
    }
}

/* Learns the coordinator from its announcements. ZeroMQ sends them only if somebody has subscribed. */
static void *listen_to_servers(void *socket)
{
    zmq_setsockopt(socket, ZMQ_SUBSCRIBE, "servers", 7);
    for (;;) {
        struct message part; /* the topic, or a map: anybody can publish anything */
        char announced[sizeof coordinator];
        bool more;
        receive(socket, &part, &more);
        if (*text(get(part.data, "coordinator"), announced, sizeof announced)) {
            pthread_mutex_lock(&lock);
            strcpy(coordinator, announced);
            pthread_mutex_unlock(&lock);
        }
        forget(&part);
    }
    return NULL;
}

/* Opens our file, and reads what an earlier life left in it; an event that was cut off is removed. */
static void load(void)
{
    char path[256];
    msgpack_unpacked event;
    snprintf(path, sizeof path, "%s.log", name);
    file = fopen(path, "a+b");
    fseek(file, 0, SEEK_END);
    size_t size = ftell(file), used = 0;
    rewind(file);
    char *all = malloc(size + 1);
    size = fread(all, 1, size, file);
    msgpack_unpacked_init(&event);
    while (msgpack_unpack_next(&event, all, size, &used) > 0)
        store_map(event.data, true);
    msgpack_unpacked_destroy(&event);
    free(all);
    if (truncate(path, used) != 0)
        perror(path);
}

int main(int count, char **words)
{
    pthread_t thread;
    struct message mine;
    char address[128];
    size_t size = sizeof address;
    name = count > 1 ? words[1] : "server-1";
    const char *broker = count > 2 ? words[2] : "tcp://127.0.0.1:5556";
    proxy = count > 3 ? words[3] : "tcp://127.0.0.1:5557";
    reference = count > 4 ? words[4] : "tcp://127.0.0.1:5560";
    const char *proxy_sub = count > 5 ? words[5] : "tcp://127.0.0.1:5558";
    context = zmq_ctx_new();
    setvbuf(stdout, NULL, _IOLBF, 0);
    load();
    void *peers = open_socket(ZMQ_REP, NULL, -1), *news = open_socket(ZMQ_PUB, proxy, -1);
    zmq_bind(peers, "tcp://127.0.0.1:*");
    zmq_getsockopt(peers, ZMQ_LAST_ENDPOINT, address, &size);
    pthread_create(&thread, NULL, answer_servers, peers);
    pthread_create(&thread, NULL, listen_to_servers, open_socket(ZMQ_SUB, proxy_sub, -1));
    while (!ask(reference, &mine, "rank", "user", name, "address", address, NULL))
        forget(&mine);
    printf("%s has rank %d\n", name, (int)number(get(mine.data, "rank")));
    look_around(news, address);
    pthread_create(&thread, NULL, answer_clients, open_socket(ZMQ_REP, broker, -1));
    for (;; sleep(1))
        look_around(news, address);
}
