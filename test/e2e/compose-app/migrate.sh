#!/bin/sh
echo "schema 1 by $(id -u)" >> /data/schema
