import java.io.ByteArrayInputStream;
import java.util.Properties;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.imps.EnsembleTracker;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.retry.RetryNTimes;
import org.apache.zookeeper.server.quorum.flexible.QuorumMaj;

/** Wins an election on each connection string, and prints what Curator makes of /zookeeper/config. */
public class CuratorCheck {
    public static void main(String[] connectionStrings) throws Exception {
        for (String hosts : connectionStrings) {
            CuratorFramework client = CuratorFrameworkFactory.newClient(hosts, new RetryNTimes(50, 100));
            // Flink exits in the same way.
            client.getUnhandledErrorListenable().addListener((message, error) -> {
                error.printStackTrace();
                System.exit(1);
            });
            client.start();
            LeaderLatch latch = new LeaderLatch(client, "/election");
            latch.start();
            boolean elected = latch.await(30, TimeUnit.SECONDS);
            Properties lines = new Properties();
            lines.load(new ByteArrayInputStream(client.getConfig().forEnsemble()));
            QuorumMaj config = new QuorumMaj(lines);
            System.out.printf("elected=%b voters=%d observers=%d addresses=%s%n", elected,
                config.getVotingMembers().size(), config.getObservingMembers().size(),
                EnsembleTracker.configToConnectionString(config));
        }
        System.exit(0);
    }
}
