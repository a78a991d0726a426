// What client and server share: ZeroMQ through cgo, and requests in MessagePack.
package main

/*
#cgo LDFLAGS: -lzmq
#include <errno.h>
#include <stdlib.h>
#include <zmq.h>
static int set(void *socket, int option, int value) { return zmq_setsockopt(socket, option, &value, sizeof value); }

// Go's runtime sends signals to its own threads, so a call may be interrupted and must be repeated.
// This is in C because errno belongs to a thread, and a goroutine may move to another one between two calls.
#define REPEAT(call) int result; do result = call; while (result < 0 && zmq_errno() == EINTR); return result
static int connect_to(void *socket, char *address) { REPEAT(zmq_connect(socket, address)); }
static int bind_to(void *socket, char *address) { REPEAT(zmq_bind(socket, address)); }
static int send_frame(void *socket, void *data, size_t size, int flags) { REPEAT(zmq_send(socket, data, size, flags)); }
static int receive_frame(void *socket, zmq_msg_t *frame) { REPEAT(zmq_msg_recv(frame, socket, 0)); }
*/
import "C"

import (
	"fmt"
	"log"
	"strconv"
	"sync"
	"time"
	"unsafe"

	"github.com/vmihailenco/msgpack/v5"
)

// Map is the data of a message.
type Map = map[string]interface{}

const clockMax = 1 << 31 // a greater Lamport timestamp is a mistake, and would spoil ours for ever

var context = C.zmq_ctx_new()

// Clocks are Lamport's, and what the clocks of the servers have more than this machine's (s).
type Clocks struct {
	sync.Mutex
	lamport int64
	offset  float64
}

var clocks Clocks

func now() float64 { return float64(time.Now().UnixMicro())/1e6 + clocks.offset }

// set makes now() return this time.
func (c *Clocks) set(time float64) {
	c.Lock()
	c.offset += time - now()
	c.Unlock()
}

func follow(value interface{}) {
	if heard := int64(number(value)); heard <= clockMax {
		clocks.Lock()
		if heard > clocks.lamport {
			clocks.lamport = heard
		}
		clocks.Unlock()
	}
}

// pack returns a message with its stamps.
func pack(service string, data Map) []byte {
	clocks.Lock()
	clocks.lamport++
	data["timestamp"], data["clock"] = now(), clocks.lamport
	clocks.Unlock()
	raw, err := msgpack.Marshal(Map{"service": service, "data": data})
	if err != nil {
		log.Fatal(err)
	}
	return raw
}

// unpack returns service and data of a message, and follows its clock.
func unpack(raw []byte) (string, Map) {
	var message Map
	if msgpack.Unmarshal(raw, &message) != nil {
		return "error", nil
	}
	data, _ := message["data"].(Map)
	follow(data["clock"])
	return text(message["service"]), data
}

func text(value interface{}) string {
	found, _ := value.(string)
	return found
}

func number(value interface{}) float64 {
	found, _ := strconv.ParseFloat(fmt.Sprint(value), 64)
	return found
}

// Socket is a socket of ZeroMQ.
type Socket struct{ pointer unsafe.Pointer }

func open(kind C.int, timeoutMs int) Socket {
	socket := Socket{C.zmq_socket(context, kind)}
	C.set(socket.pointer, C.ZMQ_LINGER, 0)
	C.set(socket.pointer, C.ZMQ_RCVTIMEO, C.int(timeoutMs))
	return socket
}

func (s Socket) connect(address string) Socket {
	place := C.CString(address)
	defer C.free(unsafe.Pointer(place))
	if C.connect_to(s.pointer, place) != 0 {
		log.Fatal("this is no address: ", address)
	}
	return s
}

// Kinds of sockets, for the files that do not use C themselves.
func request(address string, ms int) Socket { return open(C.ZMQ_REQ, ms).connect(address) }
func replies(address string) Socket         { return open(C.ZMQ_REP, -1).connect(address) }
func publisher(address string) Socket       { return open(C.ZMQ_PUB, -1).connect(address) }
func subscriber(address string, ms int, topics ...string) Socket {
	socket := open(C.ZMQ_SUB, ms).connect(address)
	for _, topic := range topics {
		wanted := C.CString(topic)
		C.zmq_setsockopt(socket.pointer, C.ZMQ_SUBSCRIBE, unsafe.Pointer(wanted), C.size_t(len(topic)))
		C.free(unsafe.Pointer(wanted))
	}
	return socket
}

// bound returns a socket for requests, and the address that the system chose.
func bound() (Socket, string) {
	socket, size := open(C.ZMQ_REP, -1), C.size_t(256)
	place, chosen := C.CString("tcp://127.0.0.1:*"), C.malloc(size)
	defer C.free(unsafe.Pointer(place))
	defer C.free(chosen)
	C.bind_to(socket.pointer, place)
	C.zmq_getsockopt(socket.pointer, C.ZMQ_LAST_ENDPOINT, chosen, &size)
	return socket, C.GoString((*C.char)(chosen))
}

func (s Socket) close() { C.zmq_close(s.pointer) }

func (s Socket) send(frames ...[]byte) {
	for i, frame := range frames {
		flags := C.int(0)
		if i < len(frames)-1 {
			flags = C.ZMQ_SNDMORE
		}
		raw := C.CBytes(frame)
		C.send_frame(s.pointer, raw, C.size_t(len(frame)), flags)
		C.free(raw)
	}
}

// receive returns the frames of a message, none if nothing came in time.
func (s Socket) receive() (frames [][]byte) {
	for more := true; more; {
		var frame C.zmq_msg_t
		C.zmq_msg_init(&frame)
		if C.receive_frame(s.pointer, &frame) < 0 {
			return nil
		}
		frames = append(frames, C.GoBytes(C.zmq_msg_data(&frame), C.int(C.zmq_msg_size(&frame))))
		more = C.zmq_msg_more(&frame) != 0
		C.zmq_msg_close(&frame)
	}
	return frames
}
