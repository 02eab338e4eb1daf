package shim;

/** The test needs something that exists only inside a Java broker. */
public class Internals extends Error {
    static volatile String last;

    Internals(String what) {
        super(what);
        last = what;
    }
}
