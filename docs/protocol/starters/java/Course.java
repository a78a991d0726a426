import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import org.msgpack.jackson.dataformat.MessagePackFactory;
import org.zeromq.ZMQ;

/** What client and server share: requests in MessagePack through ZeroMQ. */
class Course {
    static final long CLOCK_MAX = 1L << 31; // a greater Lamport timestamp is a mistake, and would spoil ours for ever
    static final ObjectMapper messagePack = new ObjectMapper(new MessagePackFactory());
    static final ZMQ.Context context = ZMQ.context(1);
    static long lamport = 0;
    static volatile double offset = 0; // how far the clock of the servers is ahead of this machine's (s)

    static double now() {
        return System.currentTimeMillis() / 1000.0;
    }

    static ZMQ.Socket open(int type, String address, int timeoutMs) {
        ZMQ.Socket socket = context.socket(type);
        socket.setLinger(0);
        socket.setReceiveTimeOut(timeoutMs);
        if (address != null) socket.connect(address);
        return socket;
    }

    /** Returns a map of pairs: a name, then its value. */
    static ObjectNode map(Object... pairs) {
        ObjectNode made = messagePack.createObjectNode();
        for (int i = 0; i < pairs.length; i += 2) made.putPOJO((String) pairs[i], pairs[i + 1]);
        return messagePack.valueToTree(made);
    }

    /** Returns a message with its stamps. */
    static synchronized byte[] pack(String service, ObjectNode data) {
        ObjectNode stamped = data.deepCopy().put("timestamp", now() + offset).put("clock", ++lamport);
        try {
            return messagePack.writeValueAsBytes(map("service", service, "data", stamped));
        } catch (IOException error) {
            throw new IllegalArgumentException(error);
        }
    }

    /** Reads a message and follows its clock; anything else is an empty map, as anybody can send anything. */
    static synchronized JsonNode unpack(byte[] raw) {
        try {
            JsonNode message = messagePack.readTree(raw);
            long heard = message.path("data").path("clock").asLong();
            if (heard <= CLOCK_MAX) lamport = Math.max(lamport, heard);
            return message;
        } catch (IOException | RuntimeException | VirtualMachineError error) {
            return map();
        }
    }

    static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    /** Returns the arguments, with the usual ones behind them. */
    static String[] words(String[] given, String... usual) {
        System.arraycopy(given, 0, usual, 0, given.length);
        return usual;
    }
}
