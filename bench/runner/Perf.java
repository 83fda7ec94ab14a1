import java.util.Scanner;

/** Runs one of Kafka's tools for each line of input: its class, then its arguments, separated by tabs. */
public class Perf {
    public static void main(String[] args) throws Exception {
        for (var in = new Scanner(System.in); in.hasNext(); System.out.println("done")) {
            Class.forName("org.apache.kafka.tools." + in.next()).getMethod("main", String[].class)
                .invoke(null, (Object) in.nextLine().trim().split("\t"));
        }
    }
}
