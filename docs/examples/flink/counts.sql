SET 'pipeline.name' = 'counts';
SET 'parallelism.default' = '3';
SET 'table.exec.state.ttl' = '1d';

CREATE TABLE counts (period_start BIGINT, clicks BIGINT, is_anomaly BOOLEAN)
WITH (
  'connector' = 'filesystem', 'path' = '/data/counts', 'format' = 'csv',
  'sink.rolling-policy.rollover-interval' = '1s', 'sink.rolling-policy.check-interval' = '1s'
);

-- Flink reads files in any order, so a watermark would drop clicks. Instead, the job counts what arrived in the last
-- five seconds, and writes a new total for each ten-second window of the clicks' own time that has changed.
CREATE VIEW arrivals AS
SELECT epoch / 10 * 10 AS period_start, COUNT(*) AS clicks, window_time
FROM TABLE(TUMBLE(TABLE clicks, DESCRIPTOR(arrival), INTERVAL '5' SECONDS))
GROUP BY window_start, window_end, window_time, epoch / 10 * 10;

INSERT INTO counts
SELECT period_start, SUM(clicks) OVER so_far, SUM(clicks) OVER so_far > 5000
FROM arrivals
WINDOW so_far AS (PARTITION BY period_start ORDER BY window_time ROWS UNBOUNDED PRECEDING);
