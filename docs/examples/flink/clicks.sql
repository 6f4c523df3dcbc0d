-- The stream: files that appear in a directory. Flink can read them again after a failure.
CREATE TABLE clicks (epoch BIGINT, page STRING, arrival AS PROCTIME())
WITH ('connector' = 'filesystem', 'path' = '/data/clicks', 'format' = 'csv', 'source.monitor-interval' = '1s');
