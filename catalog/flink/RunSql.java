import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.flink.api.common.JobStatus;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.configuration.GlobalConfiguration;
import org.apache.flink.core.execution.JobClient;
import org.apache.flink.table.api.TableResult;
import org.apache.flink.table.api.internal.TableEnvironmentImpl;
import org.apache.flink.table.operations.QueryOperation;
import org.apache.flink.table.operations.command.SetOperation;
import org.apache.flink.types.Row;
import org.apache.flink.util.CloseableIterator;

/** Passes a script to Flink one statement at a time, and exits with 1 at the first error. Janino has no generics. */
public class RunSql {
  /** A quoted text, a quoted name, a comment that is not a hint, or a single character. */
  static final Pattern TOKEN = Pattern.compile("(?s)'[^']*'|`[^`]*`|--[^\\n]*|/\\*(?!\\+).*?\\*/|.");

  public static void main(String[] arguments) throws Exception {
    Configuration settings = GlobalConfiguration.loadConfiguration();
    // The client runs beside the leader, and need not look for it.
    settings.setString("high-availability.type", "NONE");
    TableEnvironmentImpl flink = TableEnvironmentImpl.create(settings);

    String script = new String(System.in.readAllBytes(), "UTF-8").replaceFirst("^\uFEFF", "");
    if (script.isBlank()) fail("standard input has no statement; pass -i to 'gantry exec'");
    StringBuilder statement = new StringBuilder();
    for (Matcher token = TOKEN.matcher(script); token.find(); ) {
      String text = token.group();
      if (text.equals(";") && !isOpenSet(statement.toString())) {
        run(flink, statement.toString());
        // Blank text takes the place of what has run, so that the positions in errors are those of the script.
        statement = new StringBuilder(blank(statement + text));
      } else statement.append(text.startsWith("--") || text.startsWith("/*") ? blank(text) : text);
    }
    run(flink, statement.toString());
    System.exit(0);
  }

  static String blank(String text) {
    return text.replaceAll("[^\\n]", " ");
  }

  static boolean isOpenSet(String statement) {
    return statement.matches("(?is)\\s*EXECUTE\\s+STATEMENT\\s+SET.*") && !statement.matches("(?is).*;\\s*END\\s*");
  }

  static void run(TableEnvironmentImpl flink, String statement) {
    if (statement.isBlank()) return;
    try {
      Object operation = flink.getParser().parse(statement).get(0);
      if (operation instanceof SetOperation) {
        SetOperation set = (SetOperation) operation;
        flink.getConfig().set((String) set.getKey().get(), (String) set.getValue().get());
        return;
      }
      TableResult result = flink.executeSql(statement);
      if (operation instanceof QueryOperation) printRows(result, statement);
      else if (result.getJobClient().isPresent())
        System.out.println("submitted job " + ((JobClient) result.getJobClient().get()).getJobID());
      else result.print();
    } catch (Exception error) {
      Throwable cause = error;
      while (cause.getCause() != null) cause = cause.getCause();
      fail(error.getMessage() + (cause == error ? "" : "\n" + cause));
    }
  }

  /** A query on a stream runs on after its LIMIT, so the client ends it. */
  static void printRows(TableResult result, String query) throws Exception {
    Matcher limit = Pattern.compile("(?i)\\bLIMIT\\s+(\\d+)\\s*$").matcher(query);
    long wanted = limit.find() ? Long.parseLong(limit.group(1)) : Long.MAX_VALUE;
    CloseableIterator rows = result.collect();
    for (long count = 0; count < wanted && !System.out.checkError() && rows.hasNext(); count++)
      System.out.println((Row) rows.next());
    rows.close();
    if (result.getJobClient().isPresent()) awaitEnd((JobClient) result.getJobClient().get());
  }

  /** Flink sends a cancellation in the background. If the client exits first, the job keeps its slots forever. */
  static void awaitEnd(JobClient job) throws Exception {
    long startNs = System.nanoTime();
    while (!((JobStatus) job.getJobStatus().get()).isGloballyTerminalState()) {
      if (System.nanoTime() - startNs > 60_000_000_000L)
        fail("job " + job.getJobID() + " has not ended 60 s after its query; cancel it in the web interface");
      Thread.sleep(100);
    }
  }

  static void fail(String message) {
    System.err.println("error: " + message);
    System.exit(1);
  }
}
