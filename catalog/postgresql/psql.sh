# Connects to the primary as the application's user, from any member.
PGPASSWORD=$APP_PASSWORD exec psql --host="$PRIMARY" --username=app --dbname=app "$@"
