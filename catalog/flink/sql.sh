# Runs the SQL statements on standard input. The image has no JDK, so Flink's own compiler compiles the program.
exec java -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Dfile.encoding=UTF-8 \
  --add-opens=java.base/java.util=ALL-UNNAMED -cp "$FLINK_HOME/lib/*" \
  org.codehaus.janino.SimpleCompiler /scripts/RunSql.java RunSql
