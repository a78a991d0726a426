// The Node API of Coreto's exercises, for Go. Don't edit this file: `coreto simulate` uses its own copy.
// It speaks version 1 of the protocol in `coreto guide node-protocol`.
// To import it from several packages, move it to a folder named coreto, and change the next line to match.

package main

import (
	"bufio"
	"bytes"
	"debug/dwarf"
	"debug/elf"
	"debug/macho"
	"debug/pe"
	"encoding/json"
	"fmt"
	"io"
	"math/rand"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// Handlers is what you write. M is the type of your messages: a struct with exported fields, Values, or an interface
// such as any, if each kind of message has its own type. Handlers run one at a time, and never wait.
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

	disk map[string]json.RawMessage
}

// Send sends a copy of a message to a node.
func (n *Node) Send(receiver int, message any) {
	if coretoMayAct() {
		coretoAct(`"send","to":`, strconv.Itoa(receiver), `,"message":`, coretoMessageFields(message))
	}
}

// SetTimer calls OnTimer(name) once. It replaces a running timer of that name.
func (n *Node) SetTimer(name string, seconds float64) {
	if coretoMayAct() {
		coretoAct(`"set_timer","name":`, coretoJSON(name), `,"seconds":`, coretoJSON(seconds))
	}
}

// CancelTimer stops a timer, if it is running.
func (n *Node) CancelTimer(name string) {
	if coretoMayAct() {
		coretoAct(`"cancel_timer","name":`, coretoJSON(name))
	}
}

// Store writes values to disk atomically, as in Store(Values{"epoch": 3, "vote": 1}).
func (n *Node) Store(values Values) {
	if coretoMayAct() {
		coretoAct(`"store","values":`, coretoJSON(values))
		for name, value := range values {
			n.disk[name] = json.RawMessage(coretoJSON(value))
		}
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
func (n *Node) Report(result Values) {
	if coretoMayAct() {
		coretoAct(`"report","result":`, coretoJSON(result))
	}
}

// Now returns this node's own time, in seconds.
func (n *Node) Now() float64 {
	seconds, _ := strconv.ParseFloat(string(coretoCurrent.now), 64)
	return seconds
}

// Random returns a number from 0 up to 1, which the run's seed determines.
func (n *Node) Random() float64 {
	coretoCurrent.seed += 0x9e3779b9
	bits := (coretoCurrent.seed ^ coretoCurrent.seed>>16) * 0x85ebca6b
	bits = (bits ^ bits>>13) * 0xc2b2ae35
	return float64(bits^bits>>16) / (1 << 32)
}

// RunExercise runs the nodes that create returns, until Coreto closes the input. If M is an interface, also pass a
// value of each type of message, as in RunExercise("majority-election", create, RequestVote{}, Vote{}).
func RunExercise[M any](exercise string, create func(node *Node) Handlers[M], kinds ...M) {
	debug.SetMaxStack(32 << 20)
	rand.Seed(time.Now().UnixNano()) // before Go 1.20, every process would draw the same numbers
	coretoMainGoroutine = coretoGoroutine()
	coretoHasKinds = reflect.TypeOf((*M)(nil)).Elem().Kind() == reflect.Interface
	for _, kind := range kinds {
		coretoKinds = append(coretoKinds, reflect.TypeOf(kind))
	}
	handlers, knownMessages := map[int]Handlers[M]{}, map[string]M{}
	event := &coretoCurrent
	handle := func() {
		switch string(event.kind) {
		case `"message"`:
			handlers[event.node].OnMessage(event.sender, coretoMessage(knownMessages))
		case `"timer"`:
			handlers[event.node].OnTimer(coretoText(event.name))
		case `"request"`:
			handlers[event.node].OnRequest(coretoDecoded[Values](event.request))
		case `"start"`:
			delete(handlers, event.node)
			node := coretoDecoded[Node](event.line)
			node.ID = event.node
			node.disk = coretoDecoded[map[string]json.RawMessage](event.disk)
			handlers[event.node] = create(&node)
			handlers[event.node].OnStart()
		}
	}
	coretoWrite([]byte(`@coreto {"protocol":1,"exercise":` + coretoJSON(exercise) + "}\n"))
	for input := bufio.NewReaderSize(coretoInput, 1<<16); coretoReadEvent(input); {
		if event.isInspected && atomic.AddInt64(&coretoEventCount, 1) == 1 {
			coretoOwnGoroutines++
			go coretoWatchForEndlessLoop()
		}
		coretoReply, coretoActionCount = append(coretoReply[:0], `@coreto {"actions":[`...), 0
		details := coretoCatch(handle)
		if stray := coretoStrayAction(); stray != "" {
			details = stray
		}
		if event.isInspected {
			if variables, ok := coretoShown(reflect.ValueOf(handlers[event.node]), 0).(Values); ok {
				details += `,"variables":` + coretoJSON(variables)
			}
		}
		coretoReply = append(append(append(coretoReply, ']'), details...), "}\n"...)
		coretoWrite(coretoReply)
	}
}

// The rest is private. Its names begin with "coreto", because it may share a package with your files.

const coretoActionsMax = 30000 // ends a loop that sends forever
const coretoShownDepthMax = 12 // a struct may point to itself
const coretoCachedMax = 4096   // values per cache, and bytes per value

var coretoInput io.Reader = os.Stdin
var coretoOutput io.Writer = os.Stdout
var coretoWriting = make(chan bool, 1) // a lock: the watcher must not write between the parts of a long reply
var coretoCurrent coretoEvent
var coretoReply []byte
var coretoActionCount int

func coretoAct(parts ...string) {
	if coretoActionCount >= coretoActionsMax {
		panic(fmt.Sprint("more than ", coretoActionsMax, " actions in one handler"))
	}
	if coretoActionCount++; coretoActionCount > 1 {
		coretoReply = append(coretoReply, ',')
	}
	coretoReply = append(coretoReply, `{"action":`...)
	for _, part := range parts {
		coretoReply = append(coretoReply, part...)
	}
	if coretoCurrent.isInspected {
		coretoReply = append(coretoReply, coretoCallingPlaces()...)
	}
	coretoReply = append(coretoReply, '}')
}

func coretoWrite(line []byte) {
	coretoWriting <- true
	defer func() { <-coretoWriting }()
	if _, err := coretoOutput.Write(line); err != nil {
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
			details = `,"error":` + coretoJSON(fmt.Sprint("panic: ", problem)) + coretoPlaceIn(debug.Stack(), "line")
		}
	}()
	handler()
	return ""
}

// Events.

// coretoEvent holds the fields of an event, mostly as JSON. Decoding all of each would take longer than its handler.
type coretoEvent struct {
	line, kind, now, name, message, types, request, disk []byte
	node, sender                                         int
	seed                                                 uint32
	isInspected                                          bool
}

// coretoReadEvent reads valid JSON that has no white space, and returns false at the end of the input.
func coretoReadEvent(input *bufio.Reader) bool {
	line, err := input.ReadBytes('\n')
	if err != nil {
		return false
	}
	event := coretoEvent{line: line}
	for rest := line[1:]; rest[0] == '"'; {
		colon := bytes.IndexByte(rest, ':')
		end := coretoEndOfValue(rest, colon+1)
		switch value := rest[colon+1 : end]; string(rest[1 : colon-1]) {
		case "event":
			event.kind = value
		case "node":
			event.node, _ = strconv.Atoi(string(value))
		case "sender":
			event.sender, _ = strconv.Atoi(string(value))
		case "seed":
			seed, _ := strconv.Atoi(string(value))
			event.seed = uint32(seed)
		case "now":
			event.now = value
		case "inspect":
			event.isInspected = true
		case "name":
			event.name = value
		case "message":
			event.message = value
		case "types":
			event.types = value
		case "request":
			event.request = value
		case "disk":
			event.disk = value
		}
		rest = rest[end+1:]
	}
	coretoCurrent = event
	return true
}

func coretoEndOfValue(text []byte, position int) int {
	for depth := 0; ; position++ {
		switch text[position] {
		case '"':
			for position++; text[position] != '"'; position++ {
				if text[position] == '\\' {
					position++
				}
			}
		case '{', '[':
			depth++
		case '}', ']':
			if depth--; depth < 0 {
				return position
			}
		case ',':
			if depth == 0 {
				return position
			}
		}
	}
}

func coretoDecoded[T any](encoded []byte) (value T) {
	coretoMust(json.Unmarshal(encoded, &value))
	return value
}

func coretoText(encoded []byte) string {
	if bytes.IndexByte(encoded, '\\') < 0 {
		return string(encoded[1 : len(encoded)-1])
	}
	return coretoDecoded[string](encoded)
}

// Messages.

var coretoHasKinds bool
var coretoKinds []reflect.Type

// coretoMessageFields returns a message as JSON, followed by the number of its type if each kind has its own.
func coretoMessageFields(message any) string {
	encoded := coretoJSON(message)
	if !coretoHasKinds {
		return encoded
	}
	kind := reflect.TypeOf(message)
	for number, known := range coretoKinds {
		if known == kind {
			return coretoWithTypeName(encoded, kind) + `,"types":` + strconv.Itoa(number)
		}
	}
	if len(coretoKinds) == 0 && reflect.ValueOf(message).Kind() == reflect.Map {
		return encoded
	}
	panic(fmt.Sprintf("the message type %T is not listed: pass a value of it at the end of RunExercise(…)", message))
}

// coretoWithTypeName adds a field that names a message in diagrams, unless the message has such a field.
func coretoWithTypeName(encoded string, kind reflect.Type) string {
	if kind.Kind() == reflect.Pointer {
		kind = kind.Elem()
	}
	if kind.Kind() != reflect.Struct || encoded[0] != '{' {
		return encoded
	}
	for _, field := range reflect.VisibleFields(kind) {
		tag, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if strings.EqualFold(field.Name, "type") || strings.EqualFold(tag, "type") {
			return encoded
		}
	}
	if encoded == "{}" {
		return `{"type":` + coretoJSON(kind.Name()) + "}"
	}
	return `{"type":` + coretoJSON(kind.Name()) + "," + encoded[1:]
}

// coretoMessage decodes the current event's message. Most are heartbeats, so `known` keeps earlier ones.
func coretoMessage[M any](known map[string]M) M {
	event := &coretoCurrent
	key := string(event.types) + string(event.message)
	message, isKnown := known[key]
	if isKnown {
		return message
	}
	if event.types == nil {
		message = coretoDecoded[M](event.message)
	} else {
		pointer := reflect.New(coretoKinds[coretoDecoded[int](event.types)])
		coretoMust(json.Unmarshal(event.message, pointer.Interface()))
		message = pointer.Elem().Interface().(M)
	}
	if len(key) < coretoCachedMax && coretoSharesNothing(reflect.ValueOf(message)) {
		coretoRemember(known, key, message)
	}
	return message
}

// coretoSharesNothing returns whether a change to a copy of this value can never affect the original.
func coretoSharesNothing(value reflect.Value) bool {
	switch kind := value.Kind(); kind {
	case reflect.Struct:
		for index := 0; index < value.NumField(); index++ {
			if !coretoSharesNothing(value.Field(index)) {
				return false
			}
		}
		return true
	case reflect.Slice:
		return value.Cap() == 0
	case reflect.Map, reflect.Pointer, reflect.Interface:
		return value.IsNil()
	default:
		return kind == reflect.String || kind >= reflect.Bool && kind <= reflect.Float64
	}
}

func coretoRemember[K comparable, V any](cache map[K]V, key K, value V) {
	if len(cache) >= coretoCachedMax {
		for old := range cache {
			delete(cache, old)
		}
	}
	cache[key] = value
}

// JSON.

var coretoCheckedTypes = map[reflect.Type]bool{}
var coretoEncodedNames = map[string]string{}

func coretoJSON(value any) string {
	switch typed := value.(type) {
	case string:
		encoded, isKnown := coretoEncodedNames[typed]
		if !isKnown {
			if encoded = coretoMarshal(value); len(encoded) < coretoCachedMax {
				coretoRemember(coretoEncodedNames, typed, encoded)
			}
		}
		return encoded
	case int:
		return strconv.Itoa(typed)
	case float64:
		if typed >= 0 && typed < 1e15 { // as most timers are; JSON's own rules refuse NaN
			return strconv.FormatFloat(typed, 'f', -1, 64)
		}
	case Values:
		for name, item := range typed {
			coretoRequireExported(reflect.TypeOf(item))
			if list := reflect.ValueOf(item); list.Kind() == reflect.Slice && list.IsNil() {
				typed[name] = reflect.MakeSlice(list.Type(), 0, 0).Interface() // JSON would have null for it
			}
		}
	}
	coretoRequireExported(reflect.TypeOf(value))
	return coretoMarshal(value)
}

func coretoMarshal(value any) string {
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

// Goroutines.

var coretoMainGoroutine string
var coretoOwnGoroutines = 1
var coretoStrayActions = make(chan string, 1)

// coretoPatience is how long this process still waits for goroutines, in total. One that only logs may never end.
var coretoPatience = time.Second

// coretoGoroutine returns the start of this goroutine's stack trace, which has its number.
func coretoGoroutine() string {
	start := make([]byte, 32)
	number, _, _ := strings.Cut(string(start[:runtime.Stack(start, false)]), "[")
	return number
}

// coretoMayAct returns whether a handler is the caller. Otherwise it notes the place, to fail the run.
func coretoMayAct() bool {
	if runtime.NumGoroutine() <= coretoOwnGoroutines || coretoGoroutine() == coretoMainGoroutine {
		return true
	}
	select {
	case coretoStrayActions <- `,"acted_from":"goroutine"` + coretoPlaceIn(debug.Stack(), "line"):
	default:
	}
	return false
}

// coretoStrayAction lets the solution's goroutines run, and returns the fields that describe an action of theirs.
func coretoStrayAction() string {
	isPending := func() bool { return runtime.NumGoroutine() > coretoOwnGoroutines && len(coretoStrayActions) == 0 }
	if isPending() {
		runtime.Gosched()
	}
	for ; coretoPatience > 0 && isPending(); coretoPatience -= time.Millisecond {
		time.Sleep(time.Millisecond)
	}
	if len(coretoStrayActions) == 0 {
		return ""
	}
	return <-coretoStrayActions
}

// Lines.

var coretoEventCount int64
var coretoLibraryFile = coretoFileOf(coretoMust)
var coretoStandardFolder = filepath.ToSlash(filepath.Dir(filepath.Dir(coretoFileOf(runtime.Gosched)))) + "/"

func coretoFileOf(function any) string {
	address := reflect.ValueOf(function).Pointer()
	file, _ := runtime.FuncForPC(address).FileLine(address)
	return file
}

func coretoIsSolution(file string) bool {
	isLibrary := file == coretoLibraryFile || filepath.Base(file) == "coreto.go"
	return !isLibrary && strings.HasSuffix(file, ".go") && !strings.HasPrefix(file, coretoStandardFolder)
}

// coretoCallingPlaces returns the fields for the line that acts, and for the line that called its function.
func coretoCallingPlaces() (fields string) {
	var addresses [16]uintptr
	frames := runtime.CallersFrames(addresses[:runtime.Callers(4, addresses[:])])
	for _, prefix := range []string{"", "caller_"} {
		frame, _ := frames.Next()
		if !coretoIsSolution(frame.File) {
			break
		}
		fields += fmt.Sprintf(`,"%sline":%d,"%sfile":%s`, prefix, frame.Line, prefix, coretoJSON(frame.File))
	}
	return fields
}

// coretoPlaceIn returns the fields for the innermost line of a handler or a goroutine in a stack trace.
func coretoPlaceIn(stack []byte, name string) string {
	for _, row := range strings.Split(string(stack), "\n") {
		if strings.Contains(row, ".coretoCatch(") {
			break
		}
		place, _, _ := strings.Cut(row, " +0x")
		if colon := strings.LastIndexByte(place, ':'); colon > 0 && row[0] == '\t' && coretoIsSolution(place[1:colon]) {
			return `,"` + name + `":` + place[colon+1:] + `,"file":` + coretoMarshal(place[1:colon])
		}
	}
	return `,"` + name + `":0`
}

// coretoWatchForEndlessLoop tells Coreto the line of a handler that doesn't return.
func coretoWatchForEndlessLoop() {
	stack := make([]byte, 1<<16)
	for seen := int64(0); ; time.Sleep(250 * time.Millisecond) {
		if count := atomic.LoadInt64(&coretoEventCount); count != seen {
			seen = count
		} else {
			fields := coretoInterruptedPlace()
			if fields == "" {
				fields = coretoPlaceIn(stack[:runtime.Stack(stack, true)], "running_line")
			}
			coretoWrite([]byte("@coreto {" + fields[1:] + "}\n"))
		}
	}
}

// coretoInterruptedPlace returns the fields for the solution's line at which the scheduler has interrupted a loop, or
// "". An older Go's stack trace names the instruction before that one, which may belong to any other line.
func coretoInterruptedPlace() string {
	records := make([]runtime.StackRecord, runtime.NumGoroutine())
	runtime.GoroutineProfile(records)
	for _, record := range records {
		addresses := record.Stack()
		for index := 1; index < len(addresses); index++ {
			if runtime.FuncForPC(addresses[index-1]).Name() != "runtime.asyncPreempt" {
				continue
			}
			file, line := runtime.FuncForPC(addresses[index]).FileLine(addresses[index])
			if coretoIsSolution(file) {
				return fmt.Sprintf(`,"running_line":%d,"file":%s`, line, coretoMarshal(file))
			}
		}
	}
	return ""
}

// Variables.

// coretoShown returns any value, even an unexported one, as one that JSON can hold.
func coretoShown(value reflect.Value, depth int) any {
	switch kind := value.Kind(); {
	case kind == reflect.Invalid:
		return nil
	case depth > coretoShownDepthMax:
		return "…"
	case kind == reflect.Pointer || kind == reflect.Interface:
		return coretoShown(value.Elem(), depth+1)
	case kind == reflect.Struct && value.Type().PkgPath() == "time":
		return "<" + value.Type().String() + ">"
	case kind == reflect.Struct:
		return coretoShownFields(value, depth)
	case kind == reflect.Map && value.IsNil():
		return nil
	case kind == reflect.Map:
		entries := Values{}
		for each := value.MapRange(); each.Next(); {
			key := coretoEnumName(each.Key())
			if key == "" {
				key = fmt.Sprint(each.Key())
			}
			entries[key] = coretoShown(each.Value(), depth+1)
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
	}
	if name := coretoEnumName(value); name != "" {
		return name
	}
	text := fmt.Sprint(value)
	if value.Kind() != reflect.String && json.Valid([]byte(text)) {
		return json.RawMessage(text)
	}
	return text
}

func coretoShownFields(value reflect.Value, depth int) Values {
	fields := Values{}
	for index := 0; index < value.NumField(); index++ {
		field := value.Type().Field(index)
		kind := field.Type
		if kind.Kind() == reflect.Pointer {
			kind = kind.Elem()
		}
		isLogger := strings.HasSuffix(strings.ToLower(kind.Name()), "logger") || strings.EqualFold(field.Name, "logger")
		if !isLogger && kind != reflect.TypeOf(Node{}) && kind.PkgPath() != "sync" {
			fields[field.Name] = coretoShown(value.Field(index), depth+1)
		}
	}
	return fields
}

// coretoConstants has the names of the integer constants, by package, and then by type and value.
var coretoConstants = map[string]map[string]string{}

// coretoEnumName returns the name of the constant that has this value and its type, or "". It calls no String
// method, because that is the solution's code, and may fail.
func coretoEnumName(value reflect.Value) string {
	kind := value.Type()
	if kind.PkgPath() == "" || kind.PkgPath() == "time" || !value.CanInt() && !value.CanUint() {
		return ""
	}
	if coretoConstants[kind.PkgPath()] == nil {
		coretoConstants[kind.PkgPath()] = coretoReadConstants(kind.PkgPath())
	}
	if value.CanInt() {
		return coretoConstants[kind.PkgPath()][fmt.Sprint(kind.Name(), "=", value.Int())]
	}
	return coretoConstants[kind.PkgPath()][fmt.Sprint(kind.Name(), "=", value.Uint())]
}

// coretoReadConstants reads this program's debugging information. Reflection knows nothing of constants.
func coretoReadConstants(packagePath string) map[string]string {
	names := map[string]string{}
	data, err := coretoDebuggingData()
	if err != nil {
		return names
	}
	withoutPackage := func(name string) string { return name[strings.LastIndexByte(name, '.')+1:] }
	for entries := data.Reader(); ; {
		entry, err := entries.Next()
		if entry == nil || err != nil {
			return names
		}
		name, _ := entry.Val(dwarf.AttrName).(string)
		if entry.Tag == dwarf.TagCompileUnit && name != packagePath {
			entries.SkipChildren()
		}
		offset, hasType := entry.Val(dwarf.AttrType).(dwarf.Offset)
		if entry.Tag != dwarf.TagConstant || !hasType {
			continue
		}
		if kind, err := data.Type(offset); err == nil {
			key := fmt.Sprint(withoutPackage(kind.Common().Name), "=", entry.Val(dwarf.AttrConstValue))
			if names[key] == "" {
				names[key] = withoutPackage(name)
			}
		}
	}
}

func coretoDebuggingData() (*dwarf.Data, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	var file interface {
		DWARF() (*dwarf.Data, error)
		Close() error
	}
	switch runtime.GOOS {
	case "windows":
		file, err = pe.Open(program)
	case "darwin":
		file, err = macho.Open(program)
	default:
		file, err = elf.Open(program)
	}
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return file.DWARF()
}
