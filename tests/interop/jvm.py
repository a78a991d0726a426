"""Options with which short runs of Java and its compiler take less time."""

JAVA_OPTIONS = ("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC")
JAVAC_OPTIONS = tuple(f"-J{option}" for option in JAVA_OPTIONS)
