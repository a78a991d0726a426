public class Bully extends Node {
    private String role;

    public void onStart() {
        startElection();
    }

    public void onMessage(int sender, Values message) {
        String type = message.getString("type");
        if (type.equals("ELECTION")) {
            send(sender, Values.of("type", "OK"));
            if (role.equals("follower")) startElection();
        } else if (type.equals("OK") && role.equals("candidate")) {
            role = "waiting";
            cancelTimer("no answer");
            setTimer("silence", 1.0);
        } else if (type.equals("COORDINATOR") && sender > id) {
            role = "follower";
            report(Values.of("coordinator", sender));
            cancelTimer("no answer");
            setTimer("silence", 1.0);
        }
    }

    public void onTimer(String name) {
        if (name.equals("no answer")) {
            role = "coordinator";
            report(Values.of("coordinator", id));
            announce();
        } else if (name.equals("heartbeat") && role.equals("coordinator")) {
            announce();
        } else if (name.equals("silence")) {
            startElection();
        }
    }

    private void startElection() {
        role = "candidate";
        for (int peer : peers) if (peer > id) send(peer, Values.of("type", "ELECTION"));
        cancelTimer("silence");
        setTimer("no answer", 0.2);
    }

    private void announce() {
        for (int peer : peers) send(peer, Values.of("type", "COORDINATOR"));
        setTimer("heartbeat", 0.3);
    }

    public static void main(String[] arguments) {
        runExercise("bully-election", Bully::new);
    }
}
