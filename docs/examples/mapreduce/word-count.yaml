# Counts words with Hadoop's classes. Each count step runs on the node of its volume, so only the counts travel.
apiVersion: v1
kind: ConfigMap
metadata: {name: word-count}
data:
  run.sh: |
    java -Xmx300m -XX:TieredStopAtLevel=1 -cp "$SPARK_HOME/jars/*" /program/WordCount.java
    cp /tmp/output/part-r-00000 "$GANTRY_OUTPUTS/counts"
  WordCount.java: |
    import java.nio.file.Files;
    import org.apache.hadoop.fs.Path;
    import org.apache.hadoop.io.*;
    import org.apache.hadoop.mapreduce.*;
    import org.apache.hadoop.mapreduce.lib.input.*;
    import org.apache.hadoop.mapreduce.lib.map.TokenCounterMapper;
    import org.apache.hadoop.mapreduce.lib.output.FileOutputFormat;
    import org.apache.hadoop.mapreduce.lib.reduce.IntSumReducer;

    public class WordCount {
      public static class ParseCounts extends Mapper<Text, Text, Text, IntWritable> {
        protected void map(Text word, Text count, Context context) throws java.io.IOException, InterruptedException {
          if (word.getLength() > 0) context.write(word, new IntWritable(Integer.parseInt(count.toString())));
        }
      }

      public static void main(String[] arguments) throws Exception {
        Thread.currentThread().setContextClassLoader(WordCount.class.getClassLoader());
        Job job = Job.getInstance();
        String counts = System.getenv("COUNTS");
        if (counts == null) {
          FileInputFormat.addInputPath(job, new Path("/input"));
          FileInputFormat.setMaxInputSplitSize(job, 1 << 20);
          job.setMapperClass(TokenCounterMapper.class);
          System.out.println("splits: " + new TextInputFormat().getSplits(job).size());
        } else {
          FileInputFormat.addInputPath(job, new Path(Files.writeString(Files.createTempFile("counts", ""), counts).toUri()));
          job.setInputFormatClass(KeyValueTextInputFormat.class);
          job.setMapperClass(ParseCounts.class);
        }
        job.setCombinerClass(IntSumReducer.class);
        job.setReducerClass(IntSumReducer.class);
        job.setOutputKeyClass(Text.class);
        job.setOutputValueClass(IntWritable.class);
        FileOutputFormat.setOutputPath(job, new Path("/tmp/output"));
        System.exit(job.waitForCompletion(true) ? 0 : 1);
      }
    }
---
apiVersion: gantry.dev/v1
kind: Workflow
metadata: {name: word-count}
spec:
  outputs: {counts: steps.merge.outputs.counts}
  steps:
    - name: count0
      outputs: [{name: counts}]
      job:
        backoffLimit: 0
        template:
          spec:
            volumes:
              - &program {name: program, configMap: {name: word-count}}
              - {name: input, persistentVolumeClaim: {claimName: data-texts-0, readOnly: true}}
            containers: &hadoop
              - name: main
                image: spark:4.1
                command: [sh, -e, /program/run.sh]
                resources: {requests: {cpu: 250m, memory: 512Mi}}
                volumeMounts: [{name: program, mountPath: /program}, {name: input, mountPath: /input}]
    - name: count1
      outputs: [{name: counts}]
      job:
        backoffLimit: 0
        template:
          spec:
            volumes: [*program, {name: input, persistentVolumeClaim: {claimName: data-texts-1, readOnly: true}}]
            containers: *hadoop
    - name: merge
      after: [count0, count1]
      env: {COUNTS: steps.count0.outputs.counts + "\n" + steps.count1.outputs.counts}
      outputs: [{name: counts}]
      job:
        backoffLimit: 0
        template:
          spec:
            volumes: [*program, {name: input, emptyDir: {}}]
            containers: *hadoop
