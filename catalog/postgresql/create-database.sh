# Patroni runs this script once, with the address of the new database.
psql "$1" --set=ON_ERROR_STOP=1 <<SQL
create role app login password '$APP_PASSWORD';
create database app owner app;
SQL
