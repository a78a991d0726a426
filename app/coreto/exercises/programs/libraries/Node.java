// The Node API of Coreto's exercises, for Java. Don't edit this file: `coreto simulate` uses its own copy.
// It speaks version 1 of the protocol in `coreto guide node-protocol`.

import java.io.*;
import java.lang.reflect.*;
import java.nio.charset.StandardCharsets;
import java.util.*;
import java.util.function.Supplier;

/** One process of a distributed system. Override the handlers, and call the actions from them. */
public abstract class Node {
    /** This node's number, from 1. */
    public final int id = event.getInt("node");
    /** The numbers of all other nodes. */
    public final List<Integer> peers = event.getList("peers");
    /** The task's set-up data for this node, if it has any. */
    public final Values setup = event.containsKey("setup") ? event.getValues("setup") : new Values();

    private final Values disk = event.getValues("disk");

    /** The node has started, or restarted after a crash. */
    public void onStart() {}

    public void onMessage(int sender, Values message) {}

    public void onTimer(String name) {}

    /** A client has sent a request, as defined by the task. */
    public void onRequest(Values request) {}

    /** Sends a copy of a message to a node. */
    public final void send(int receiver, Map<String, ?> message) {
        act("action", "send", "to", receiver, "message", message);
    }

    /** Calls onTimer(name) once. Replaces a running timer of that name. */
    public final void setTimer(String name, double seconds) {
        act("action", "set_timer", "name", name, "seconds", seconds);
    }

    public final void cancelTimer(String name) {
        act("action", "cancel_timer", "name", name);
    }

    /** Writes values to disk atomically, as in store(Values.of("epoch", 3, "vote", 1)). */
    public final void store(Map<String, ?> values) {
        act("action", "store", "values", values);
        disk.putAll((Values) copyOf(values));
    }

    /** Returns a copy of a stored value, or else the fallback. */
    @SuppressWarnings("unchecked")
    public final <T> T load(String name, T fallback) {
        if (!disk.containsKey(name)) return fallback;
        Object value = copyOf(disk.get(name));
        if (value instanceof Number && fallback instanceof Long) value = ((Number) value).longValue();
        if (value instanceof Number && fallback instanceof Double) value = ((Number) value).doubleValue();
        return (T) value;
    }

    /** Sends the judge a result, as in report(Values.of("coordinator", 3)). */
    public final void report(Map<String, ?> result) {
        act("action", "report", "result", result);
    }

    /** Returns this node's own time, in seconds. */
    public final double now() {
        return event.getDouble("now");
    }

    /** Returns a number from 0 up to 1, which the run's seed determines. */
    public final double random() {
        randomState += 0x9e3779b9;
        int bits = (randomState ^ randomState >>> 16) * 0x85ebca6b;
        bits = (bits ^ bits >>> 13) * 0xc2b2ae35;
        return Integer.toUnsignedLong(bits ^ bits >>> 16) / 0x1p32;
    }

    /**
     * A message, a request or a report. It holds null, booleans, numbers, strings, lists and maps. A set or an array
     * arrives as a list, an enum as its name, and a map as Values.
     */
    @SuppressWarnings({"unchecked", "serial"})
    public static final class Values extends LinkedHashMap<String, Object> {
        /** Takes names and values in turn, as in Values.of("type", "vote", "epoch", 3). */
        public static Values of(Object... namesAndValues) {
            if (namesAndValues.length % 2 != 0) throw new IllegalArgumentException("each name needs a value");
            Values values = new Values();
            for (int i = 0; i < namesAndValues.length; i += 2) values.put((String) namesAndValues[i], namesAndValues[i + 1]);
            return values;
        }

        public int getInt(String name) { return ((Number) existing(name)).intValue(); }
        public long getLong(String name) { return ((Number) existing(name)).longValue(); }
        public double getDouble(String name) { return ((Number) existing(name)).doubleValue(); }
        public boolean getBoolean(String name) { return (Boolean) existing(name); }
        public String getString(String name) { return (String) existing(name); }
        public Values getValues(String name) { return (Values) existing(name); }
        public <T> List<T> getList(String name) { return (List<T>) existing(name); }

        private Object existing(String name) {
            if (!containsKey(name)) throw new NoSuchElementException("key \"" + name + "\" is missing from " + this);
            return get(name);
        }
    }

    /** Runs the nodes that create returns, until Coreto closes the input. */
    public static void runExercise(String exercise, Supplier<Node> create) {
        Map<Integer, Node> nodes = new HashMap<>();
        System.setOut(OUTPUT);
        System.setErr(OUTPUT);
        writeLine(toJson(Values.of("protocol", 1, "exercise", exercise)));
        try (BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8))) {
            for (String line; (line = input.readLine()) != null; ) {
                event = (Values) new Parser(line).value();
                writeLine(replyToEvent(nodes, create));
            }
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
        System.exit(0);
    }

    // The rest is private.

    private static final int ACTIONS_MAX = 30000; // ends a loop that sends forever
    private static final int DEPTH_MAX = 100;
    private static final int SHOWN_DEPTH_MAX = 6; // an object may contain itself
    private static final PrintStream OUTPUT =
            new PrintStream(new FileOutputStream(FileDescriptor.out), false, StandardCharsets.UTF_8);
    private static final List<String> actions = new ArrayList<>();
    private static volatile Values event;
    private static int randomState;
    private static Thread watcher;

    private static String replyToEvent(Map<Integer, Node> nodes, Supplier<Node> create) {
        int id = event.getInt("node");
        boolean isInspected = event.containsKey("inspect");
        String details = "";
        actions.clear();
        randomState = event.getInt("seed");
        if (isInspected && watcher == null) watchForEndlessLoop(Thread.currentThread());
        try {
            switch (event.getString("event")) {
                case "message": nodes.get(id).onMessage(event.getInt("sender"), event.getValues("message")); break;
                case "timer": nodes.get(id).onTimer(event.getString("name")); break;
                case "request": nodes.get(id).onRequest(event.getValues("request")); break;
                default:
                    nodes.remove(id);
                    nodes.put(id, create.get());
                    nodes.get(id).onStart();
            }
        } catch (Throwable error) {
            if (error instanceof OutOfMemoryError) nodes.clear(); // the reply needs memory too
            details = ",\"error\":" + toJson(error.toString()) + ",\"line\":" + ownLine(error.getStackTrace());
        }
        if (isInspected && nodes.containsKey(id)) details += ",\"variables\":" + toJson(fieldsOf(nodes.get(id), 0));
        return "{\"actions\":[" + String.join(",", actions) + "]" + details + "}";
    }

    private static void act(Object... fields) {
        if (actions.size() >= ACTIONS_MAX) throw new IllegalStateException("more than " + ACTIONS_MAX + " actions in one handler");
        Values action = Values.of(fields);
        if (event.containsKey("inspect")) action.put("line", ownLine(new Throwable().getStackTrace()));
        actions.add(toJson(action));
    }

    private static void writeLine(String json) {
        byte[] line = ("@coreto " + json + "\n").getBytes(StandardCharsets.UTF_8);
        OUTPUT.write(line, 0, line.length);
    }

    /** Returns the innermost line that is neither in this file nor in Java's own modules, or 0. */
    private static int ownLine(StackTraceElement[] stack) {
        for (StackTraceElement frame : stack) {
            boolean isOwn = frame.getModuleName() == null && !"Node.java".equals(frame.getFileName());
            if (isOwn && frame.getLineNumber() > 0) return frame.getLineNumber();
        }
        return 0;
    }

    /** Tells Coreto the line of a handler that doesn't return. */
    private static void watchForEndlessLoop(Thread main) {
        watcher = new Thread() {
            @Override public void run() {
                try {
                    for (Values seen = null; ; seen = event, sleep(250)) {
                        if (seen == event) writeLine("{\"running_line\":" + ownLine(main.getStackTrace()) + "}");
                    }
                } catch (InterruptedException error) {
                    interrupt();
                }
            }
        };
        watcher.setDaemon(true);
        watcher.start();
    }

    private static Values fieldsOf(Object object, int depth) {
        Values fields = new Values();
        for (Class<?> kind = object.getClass(); kind != Node.class && !kind.getModule().isNamed(); kind = kind.getSuperclass()) {
            for (Field field : kind.getDeclaredFields()) {
                if (Modifier.isStatic(field.getModifiers()) || field.isSynthetic()) continue;
                try {
                    field.setAccessible(true);
                    fields.put(field.getName(), shown(field.get(object), depth));
                } catch (IllegalAccessException error) {
                    fields.put(field.getName(), "?");
                }
            }
        }
        return fields;
    }

    /** Returns any value as one that JSON can hold. */
    private static Object shown(Object value, int depth) {
        if (value instanceof Number && !Double.isFinite(((Number) value).doubleValue())) return value.toString();
        if (value == null || isScalar(value)) return value;
        if (depth > SHOWN_DEPTH_MAX || value instanceof Node) return "…";
        if (value instanceof Map) {
            Values entries = new Values();
            for (Map.Entry<?, ?> entry : ((Map<?, ?>) value).entrySet()) {
                entries.put(String.valueOf(entry.getKey()), shown(entry.getValue(), depth + 1));
            }
            return entries;
        }
        List<Object> items = itemsOf(value);
        if (items == null) return value.getClass().getModule().isNamed() ? "<" + value.getClass().getSimpleName() + ">" : fieldsOf(value, depth + 1);
        for (int i = 0; i < items.size(); i++) items.set(i, shown(items.get(i), depth + 1));
        return items;
    }

    // JSON.

    private static boolean isScalar(Object value) {
        return value instanceof String || value instanceof Number || value instanceof Boolean
                || value instanceof Character || value instanceof Enum;
    }

    /** Returns the items of a collection or an array, and otherwise null. */
    private static List<Object> itemsOf(Object value) {
        if (value instanceof Collection) return new ArrayList<>((Collection<?>) value);
        if (!value.getClass().isArray()) return null;
        List<Object> items = new ArrayList<>();
        for (int i = 0; i < Array.getLength(value); i++) items.add(Array.get(value, i));
        return items;
    }

    private static Object copyOf(Object value) {
        return new Parser(toJson(value)).value();
    }

    private static String toJson(Object value) {
        StringBuilder json = new StringBuilder();
        append(json, value, 0);
        return json.toString();
    }

    private static void append(StringBuilder json, Object value, int depth) {
        if (depth > DEPTH_MAX) throw new IllegalArgumentException("this value contains itself");
        if (value == null || value instanceof Boolean || value instanceof Number && Double.isFinite(((Number) value).doubleValue())) {
            json.append(value);
        } else if (isScalar(value) && !(value instanceof Number)) {
            json.append('"');
            for (char letter : (value instanceof Enum ? ((Enum<?>) value).name() : value.toString()).toCharArray()) {
                if (letter < ' ') json.append(String.format("\\u%04x", (int) letter));
                else json.append(letter == '"' || letter == '\\' ? "\\" : "").append(letter);
            }
            json.append('"');
        } else if (value instanceof Map) {
            String separator = "";
            json.append('{');
            for (Map.Entry<?, ?> entry : ((Map<?, ?>) value).entrySet()) {
                append(json.append(separator), String.valueOf(entry.getKey()), depth + 1);
                append(json.append(':'), entry.getValue(), depth + 1);
                separator = ",";
            }
            json.append('}');
        } else {
            List<Object> items = itemsOf(value);
            if (items == null) {
                throw new IllegalArgumentException("got " + (value instanceof Number ? value : "a " + value.getClass().getSimpleName())
                        + ", but a node can use only null, booleans, numbers, strings, lists and Values");
            }
            json.append('[');
            for (int i = 0; i < items.size(); i++) append(json.append(i > 0 ? "," : ""), items.get(i), depth + 1);
            json.append(']');
        }
    }

    /** Reads valid JSON that has no white space. */
    private static final class Parser {
        private final String text;
        private int position;

        Parser(String text) {
            this.text = text;
        }

        Object value() {
            if (skip('"')) return restOfString();
            if (skip('[')) {
                List<Object> items = new ArrayList<>();
                for (; !skip(']'); skip(',')) items.add(value());
                return items;
            }
            if (skip('{')) {
                Values values = new Values();
                for (; !skip('}'); skip(',')) {
                    String name = (String) value();
                    skip(':');
                    values.put(name, value());
                }
                return values;
            }
            int start = position;
            boolean isWhole = true;
            for (; position < text.length() && ",]}".indexOf(text.charAt(position)) < 0; position++) {
                isWhole &= text.charAt(position) == '-' || Character.isDigit(text.charAt(position));
            }
            String word = text.substring(start, position);
            if (word.equals("null")) return null;
            if (word.equals("true") || word.equals("false")) return Boolean.valueOf(word);
            if (!isWhole) return Double.valueOf(word);
            long number = Long.parseLong(word);
            return number == (int) number ? (Object) (int) number : (Object) number;
        }

        private String restOfString() {
            StringBuilder string = new StringBuilder();
            for (char letter; (letter = text.charAt(position++)) != '"'; string.append(letter)) {
                if (letter != '\\') continue;
                letter = text.charAt(position++);
                if (letter == 'u') letter = (char) Integer.parseInt(text.substring(position, position += 4), 16);
                else if ("bfnrt".indexOf(letter) >= 0) letter = "\b\f\n\r\t".charAt("bfnrt".indexOf(letter));
            }
            return string.toString();
        }

        private boolean skip(char expected) {
            boolean isThere = text.charAt(position) == expected;
            if (isThere) position++;
            return isThere;
        }
    }
}
