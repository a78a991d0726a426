// The Node API of Coreto's exercises, for Go. Don't edit this file: `coreto simulate` uses its own copy.
// It speaks version 1 of the protocol in `coreto guide node-protocol`.

package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"math/rand"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"runtime"
	"runtime/debug"
	"strconv"
	"sync/atomic"
	"time"
)

// Handlers is what you write. M is the type of your messages: a struct with exported fields, or Values.
// Handlers run one at a time, and never wait.
type Handlers[M any] interface {
	OnStart() // the node has started, or restarted after a crash
	OnMessage(sender int, message M)
	OnTimer(name string)
	OnRequest(request Values)
}

// Values holds a request, a report, or values to store. A number that arrives in one is a float64.
type Values map[string]any

// Int returns a number as an int.
func (v Values) Int(name string) int { return int(v[name].(float64)) }

// Text returns a string.
func (v Values) Text(name string) string { return v[name].(string) }

// Node is one process of a distributed system. Embed it in your struct, and call its actions from your handlers.
type Node struct {
	ID    int    // this node's number, from 1
	Peers []int  // the numbers of all other nodes
	Setup Values // the task's set-up data for this node, if it has any

	disk    map[string]json.RawMessage
	event   *coretoEvent
	actions [][]byte
}

// Send sends a copy of a message to a node.
func (n *Node) Send(receiver int, message any) {
	n.act(`"send","to":` + strconv.Itoa(receiver) + `,"message":` + coretoJSON(message))
}

// SetTimer calls OnTimer(name) once. It replaces a running timer of that name.
func (n *Node) SetTimer(name string, seconds float64) {
	n.act(`"set_timer","name":` + coretoJSON(name) + `,"seconds":` + coretoJSON(seconds))
}

// CancelTimer stops a timer, if it is running.
func (n *Node) CancelTimer(name string) { n.act(`"cancel_timer","name":` + coretoJSON(name)) }

// Store writes values to disk atomically, as in Store(Values{"epoch": 3, "vote": 1}).
func (n *Node) Store(values Values) {
	n.act(`"store","values":` + coretoJSON(values))
	for name, value := range values {
		n.disk[name] = json.RawMessage(coretoJSON(value))
	}
}

// Load copies a stored value into a variable, as in Load("epoch", &epoch), and returns whether there was one.
func (n *Node) Load(name string, variable any) bool {
	stored, found := n.disk[name]
	if found {
		coretoMust(json.Unmarshal(stored, variable))
	}
	return found
}

// Report sends the judge a result, as in Report(Values{"coordinator": 3}).
func (n *Node) Report(result Values) { n.act(`"report","result":` + coretoJSON(result)) }

// Now returns this node's own time, in seconds.
func (n *Node) Now() float64 { return n.event.Now }

// Random returns a number from 0 up to 1, which the run's seed determines.
func (n *Node) Random() float64 {
	n.event.Seed += 0x9e3779b9
	bits := (n.event.Seed ^ n.event.Seed>>16) * 0x85ebca6b
	bits = (bits ^ bits>>13) * 0xc2b2ae35
	return float64(bits^bits>>16) / (1 << 32)
}

// RunExercise runs the nodes that create returns, until Coreto closes the input.
func RunExercise[M any](exercise string, create func(node *Node) Handlers[M]) {
	debug.SetMaxStack(32 << 20)
	rand.Seed(time.Now().UnixNano()) // before Go 1.20, every process would draw the same numbers
	nodes, handlers := map[int]*Node{}, map[int]Handlers[M]{}
	coretoWrite(`{"protocol":1,"exercise":` + coretoJSON(exercise) + `}`)
	input := bufio.NewReaderSize(os.Stdin, 1<<16)
	for {
		line, err := input.ReadBytes('\n')
		if err != nil {
			return
		}
		var event struct {
			coretoEvent
			Message M
		}
		err = json.Unmarshal(line, &event)
		id := event.Node
		if event.Event == "start" {
			nodes[id] = &Node{ID: id, Peers: event.Peers, Setup: event.Setup, disk: event.Disk}
			delete(handlers, id)
		}
		node := nodes[id]
		node.event, node.actions = &event.coretoEvent, nil
		if event.Inspect && atomic.AddInt64(&coretoEventCount, 1) == 1 {
			go coretoWatchForEndlessLoop()
		}
		details := coretoCatch(func() {
			coretoMust(err)
			switch event.Event {
			case "start":
				handlers[id] = create(node)
				handlers[id].OnStart()
			case "message":
				handlers[id].OnMessage(event.Sender, event.Message)
			case "timer":
				handlers[id].OnTimer(event.Name)
			case "request":
				handlers[id].OnRequest(event.Request)
			}
		})
		if variables, ok := coretoShownIf(event.Inspect, handlers[id]).(Values); ok {
			details += `,"variables":` + coretoJSON(variables)
		}
		reply := []byte(`{"actions":[`)
		for index, action := range node.actions {
			if index > 0 {
				reply = append(reply, ',')
			}
			reply = append(reply, action...)
		}
		coretoWrite(string(reply) + "]" + details + "}")
	}
}

// The rest is private. Its names begin with "coreto", because it shares a package with your file.

type coretoEvent struct {
	Event, Name    string
	Node, Sender   int
	Peers          []int
	Disk           map[string]json.RawMessage
	Setup, Request Values
	Now            float64
	Seed           uint32
	Inspect        bool
}

const coretoActionsMax = 30000 // ends a loop that sends forever
const coretoShownDepthMax = 12 // a struct may point to itself

var coretoEventCount int64
var coretoCheckedTypes = map[reflect.Type]bool{}
var coretoFrame = regexp.MustCompile(`(?m)^\t(.+):(\d+)`)

func (n *Node) act(fields string) {
	if len(n.actions) >= coretoActionsMax {
		panic(fmt.Sprint("more than ", coretoActionsMax, " actions in one handler"))
	}
	if n.event.Inspect {
		_, _, line, _ := runtime.Caller(2)
		fields += `,"line":` + strconv.Itoa(line)
	}
	n.actions = append(n.actions, []byte(`{"action":`+fields+`}`))
}

func coretoWrite(line string) {
	if _, err := os.Stdout.WriteString("@coreto " + line + "\n"); err != nil {
		os.Exit(1)
	}
}

func coretoMust(err error) {
	if err != nil {
		panic(err)
	}
}

// coretoCatch calls a handler, and returns the fields that describe its panic, if any.
func coretoCatch(handler func()) (details string) {
	defer func() {
		if problem := recover(); problem != nil {
			line := coretoOwnLine(debug.Stack())
			details = `,"error":` + coretoJSON(fmt.Sprint("panic: ", problem)) + `,"line":` + line
		}
	}()
	handler()
	return ""
}

// coretoOwnLine returns the innermost line in a stack trace that is in a file beside this one.
func coretoOwnLine(stack []byte) string {
	_, library, _, _ := runtime.Caller(0)
	for _, frame := range coretoFrame.FindAllStringSubmatch(string(stack), -1) {
		if frame[1] != library && filepath.Dir(frame[1]) == filepath.Dir(library) {
			return frame[2]
		}
	}
	return "0"
}

// coretoWatchForEndlessLoop tells Coreto the line of a handler that doesn't return.
func coretoWatchForEndlessLoop() {
	stack := make([]byte, 1<<16)
	for seen := int64(0); ; time.Sleep(250 * time.Millisecond) {
		if count := atomic.LoadInt64(&coretoEventCount); count != seen {
			seen = count
		} else {
			coretoWrite(`{"running_line":` + coretoOwnLine(stack[:runtime.Stack(stack, true)]) + `}`)
		}
	}
}

func coretoJSON(value any) string {
	if values, ok := value.(Values); ok {
		for name, item := range values {
			coretoRequireExported(reflect.TypeOf(item))
			if list := reflect.ValueOf(item); list.Kind() == reflect.Slice && list.IsNil() {
				values[name] = reflect.MakeSlice(list.Type(), 0, 0).Interface() // JSON would have null for it
			}
		}
	}
	coretoRequireExported(reflect.TypeOf(value))
	encoded, err := json.Marshal(value)
	coretoMust(err)
	return string(encoded)
}

// coretoRequireExported refuses a struct with fields that JSON would silently leave out.
func coretoRequireExported(kind reflect.Type) {
	if kind == nil || coretoCheckedTypes[kind] || kind.Implements(reflect.TypeOf((*json.Marshaler)(nil)).Elem()) {
		return
	}
	coretoCheckedTypes[kind] = true
	isPlain := false
	defer func() { coretoCheckedTypes[kind] = isPlain }()
	switch kind.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		coretoRequireExported(kind.Elem())
	case reflect.Struct:
		for index := 0; index < kind.NumField(); index++ {
			field := kind.Field(index)
			if !field.IsExported() && !field.Anonymous {
				panic(fmt.Sprintf("%s.%s can't be sent or stored: begin its name with a capital", kind.Name(), field.Name))
			}
			coretoRequireExported(field.Type)
		}
	}
	isPlain = true
}

func coretoShownIf(isWanted bool, handlers any) any {
	if !isWanted {
		return nil
	}
	return coretoShown(reflect.ValueOf(handlers), 0)
}

// coretoShown returns any value, even an unexported one, as one that JSON can hold.
func coretoShown(value reflect.Value, depth int) any {
	switch kind := value.Kind(); {
	case kind == reflect.Invalid:
		return nil
	case depth > coretoShownDepthMax:
		return "…"
	case kind == reflect.Pointer || kind == reflect.Interface:
		return coretoShown(value.Elem(), depth+1)
	case kind == reflect.Struct:
		fields := Values{}
		for index := 0; index < value.NumField(); index++ {
			if field := value.Type().Field(index); field.Type != reflect.TypeOf(&Node{}) {
				fields[field.Name] = coretoShown(value.Field(index), depth+1)
			}
		}
		return fields
	case kind == reflect.Map && value.IsNil():
		return nil
	case kind == reflect.Map:
		entries := Values{}
		for each := value.MapRange(); each.Next(); {
			entries[fmt.Sprint(each.Key())] = coretoShown(each.Value(), depth+1)
		}
		return entries
	case kind == reflect.Slice || kind == reflect.Array:
		items := []any{}
		for index := 0; index < value.Len(); index++ {
			items = append(items, coretoShown(value.Index(index), depth+1))
		}
		return items
	case kind == reflect.Func || kind == reflect.Chan:
		return "<" + kind.String() + ">"
	case kind != reflect.String && json.Valid([]byte(fmt.Sprint(value))):
		return json.RawMessage(fmt.Sprint(value))
	}
	return fmt.Sprint(value)
}
