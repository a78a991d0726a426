import java.util.*;

public class Chat extends Node {
    private int epoch, vote, committed;
    private List<Values> log;
    private String role = "follower";
    private Set<Integer> voters;
    private Map<Integer, Integer> next, stored;

    public void onStart() {
        epoch = load("epoch", 0);
        vote = load("vote", 0);
        log = load("log", new ArrayList<>());
        waitForCoordinator();
    }

    public void onTimer(String name) {
        if (name.equals("silence") && !role.equals("coordinator")) {
            role = "candidate";
            remember(epoch + 1, id);
            voters = new HashSet<>(Set.of(id));
            for (int peer : peers) {
                send(peer, Values.of("type", "request vote", "epoch", epoch, "previous", epochBefore(log.size()), "length", log.size()));
            }
            waitForCoordinator();
        } else if (name.equals("heartbeat") && role.equals("coordinator")) {
            replicate();
        }
    }

    public void onMessage(int sender, Values message) {
        if (message.getInt("epoch") < epoch) return;
        if (message.getInt("epoch") > epoch) {
            if (role.equals("coordinator")) waitForCoordinator();
            role = "follower";
            remember(message.getInt("epoch"), 0);
        }
        String type = message.getString("type");
        if (type.equals("request vote")) onVoteRequest(sender, message.getInt("previous"), message.getInt("length"));
        else if (type.equals("vote") && role.equals("candidate")) onVote(sender);
        else if (type.equals("append")) onAppend(sender, message);
        else if (type.equals("stored") && role.equals("coordinator")) onStored(sender, message.getInt("length"));
        else if (type.equals("mismatch") && role.equals("coordinator") && message.getInt("start") == next.get(sender)) {
            next.put(sender, next.get(sender) - 1);
            sendEntries(sender);
        }
    }

    public void onRequest(Values request) {
        String text = request.getString("text");
        if (!role.equals("coordinator")) return;
        if (texts(committed).contains(text)) report(Values.of("confirmed", text));
        else if (!texts(log.size()).contains(text)) append(text);
    }

    private void onVoteRequest(int candidate, int previous, int length) {
        int last = epochBefore(log.size());
        boolean isUpToDate = previous > last || previous == last && length >= log.size();
        if (isUpToDate && (vote == 0 || vote == candidate)) {
            remember(epoch, candidate);
            send(candidate, Values.of("type", "vote", "epoch", epoch));
            waitForCoordinator();
        }
    }

    private void onVote(int voter) {
        voters.add(voter);
        if (!isMajority(voters.size())) return;
        role = "coordinator";
        next = new HashMap<>();
        stored = new HashMap<>();
        for (int peer : peers) {
            next.put(peer, log.size());
            stored.put(peer, 0);
        }
        append("");
    }

    private void remember(int newEpoch, int newVote) {
        epoch = newEpoch;
        vote = newVote;
        store(Map.of("epoch", epoch, "vote", vote));
    }

    private void waitForCoordinator() {
        setTimer("silence", 0.6 + 0.6 * random());
    }

    private void append(String text) {
        log.add(Values.of("epoch", epoch, "text", text));
        store(Values.of("log", log));
        replicate();
    }

    private void replicate() {
        for (int peer : peers) sendEntries(peer);
        setTimer("heartbeat", 0.25);
    }

    private void sendEntries(int peer) {
        int start = next.get(peer);
        send(peer, Values.of("type", "append", "epoch", epoch, "start", start, "previous", epochBefore(start),
                "entries", log.subList(start, log.size()), "committed", committed));
    }

    private void onStored(int peer, int length) {
        stored.put(peer, Math.max(stored.get(peer), length));
        next.put(peer, stored.get(peer));
        int copies = 1;
        for (int count : stored.values()) if (count >= length) copies++;
        if (isMajority(copies) && epochBefore(length) == epoch) {
            List<String> texts = commit(length);
            for (String text : texts) report(Values.of("confirmed", text));
            if (!texts.isEmpty()) replicate();
        }
    }

    private void onAppend(int coordinator, Values message) {
        role = "follower";
        waitForCoordinator();
        int start = message.getInt("start");
        if (start > log.size() || epochBefore(start) != message.getInt("previous")) {
            send(coordinator, Values.of("type", "mismatch", "epoch", epoch, "start", start));
            return;
        }
        List<Values> entries = message.getList("entries");
        int length = start + entries.size();
        if (length > log.size() || !log.subList(start, length).equals(entries)) {
            log.subList(start, log.size()).clear();
            log.addAll(entries);
            store(Values.of("log", log));
        }
        send(coordinator, Values.of("type", "stored", "epoch", epoch, "length", length));
        commit(Math.min(message.getInt("committed"), length));
    }

    private List<String> commit(int length) {
        if (length <= committed) return List.of();
        int shownCount = texts(committed).size();
        committed = length;
        List<String> chat = texts(length);
        report(Values.of("chat", chat));
        return chat.subList(shownCount, chat.size());
    }

    private List<String> texts(int length) {
        List<String> texts = new ArrayList<>();
        for (Values entry : log.subList(0, Math.min(length, log.size()))) {
            if (!entry.getString("text").isEmpty()) texts.add(entry.getString("text"));
        }
        return texts;
    }

    private int epochBefore(int index) {
        return index > 0 ? log.get(index - 1).getInt("epoch") : 0;
    }

    private boolean isMajority(int count) {
        return 2 * count > peers.size() + 1;
    }

    public static void main(String[] arguments) {
        runExercise("replicated-chat", Chat::new);
    }
}
