/**
 * Substitutes for public images, built from this machine's packages. They use ports, users and file owners as the
 * official images do, and trust the world's CA.
 */
import { chown, cp, mkdir, readFile, stat, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { execa } from 'execa';
import { sha256Hex } from '../../../lib/sha256.ts';
import { buildImage } from '../../../nodeagent/images/archives/image-build.ts';
import { createRoot, pathOf } from '../program-root.ts';
import { cachedFile, worldAuthority } from './cache.ts';

const caBundle = 'etc/ssl/certs/ca-certificates.crt';

/** Like the entry point of the official image, this starts as root, initializes an empty volume and drops its privileges. */
const postgresEntryPoint = `#!/bin/sh -e
if [ "$(id -u)" = 0 ] && [ "$1" = postgres ]; then
  chown postgres "$PGDATA" /var/run/postgresql
  chmod 700 "$PGDATA"
  exec su -p postgres -c "exec $0 postgres"
fi
if [ "$1" = postgres ] && [ ! -s "$PGDATA/PG_VERSION" ]; then
  echo "$POSTGRES_PASSWORD" >/tmp/password
  TZ=UTC initdb --no-sync --pwfile /tmp/password --auth-local trust --auth-host scram-sha-256
  echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
  echo "listen_addresses = '*'" >>"$PGDATA/postgresql.conf"
fi
exec "$@"
`;

const nginxConfig = `user nginx;
pid /run/nginx.pid;
error_log /dev/stderr notice;
events {}
http {
  access_log /dev/stdout;
  server {
    listen 80;
    root /usr/share/nginx/html;
  }
}
`;

async function writeFiles(root: string, texts: Record<string, string>): Promise<void> {
  for (const [path, text] of Object.entries(texts)) {
    await mkdir(dirname(join(root, path)), { recursive: true });
    await writeFile(join(root, path), text);
  }
}

async function addUser(files: string, name: string, id: number): Promise<void> {
  await writeFiles(files, {
    'etc/passwd': `root:x:0:0::/root:/bin/sh\n${name}:x:${id}:${id}::/home/${name}:/bin/sh\n`,
    'etc/group': `root:x:0:\n${name}:x:${id}:\n`,
  });
  for (const home of ['root', `home/${name}`]) await mkdir(join(files, home), { recursive: true });
  await chown(join(files, 'home', name), id, id);
}

async function fillBusybox(files: string): Promise<string[]> {
  await createRoot(files, [await pathOf('curl')]);
  return ['--config.env=PATH=/bin:/usr/bin', '--config.cmd=sh'];
}

async function fillNginx(files: string): Promise<string[]> {
  const programs = [await pathOf('nginx'), await pathOf('curl')];
  await createRoot(files, programs);
  await addUser(files, 'nginx', 101);
  for (const path of ['run', 'var/lib/nginx', 'var/log/nginx'])
    await mkdir(join(files, path), { recursive: true });
  await writeFiles(files, {
    'etc/nginx/nginx.conf': nginxConfig,
    'usr/share/nginx/html/index.html': 'Welcome to nginx!\n',
  });
  return [
    `--config.env=PATH=/bin:${programs.map(dirname).join(':')}`,
    ...['nginx', '-g', 'daemon off;'].map((word) => `--config.cmd=${word}`),
    '--config.exposedports=80/tcp',
    '--config.stopsignal=SIGQUIT',
  ];
}

async function fillNode(files: string): Promise<string[]> {
  const npm = await pathOf('npm');
  await createRoot(files, [process.execPath, join(npm, '../..')]);
  await symlink(npm, join(files, 'bin/npm'));
  await addUser(files, 'node', 1000);
  return [
    `--config.env=PATH=/bin:${dirname(process.execPath)}`,
    `--config.env=NODE_EXTRA_CA_CERTS=/${caBundle}`,
    '--config.cmd=node',
    '--config.env=npm_config_update_notifier=false',
  ];
}

export async function fillPostgres(files: string): Promise<string[]> {
  const bin = dirname(await pathOf('initdb'));
  const { stdout } = await execa(join(bin, 'pg_config'), ['--sharedir', '--pkglibdir']);
  const [share = '', modules = ''] = stdout.split('\n');
  await createRoot(files, [
    ...['postgres', 'initdb', 'psql', 'pg_dump', 'pg_isready'].map((name) => join(bin, name)),
    ...['plpgsql.so', 'dict_snowball.so'].map((name) => join(modules, name)),
  ]);
  const filter = (path: string): boolean => !/^\/(terminfo|man|doc|locale)$/.test(path.slice(share.length));
  await cp(share, join(files, share), { recursive: true, filter });
  await mkdir(join(files, 'var/run/postgresql'), { recursive: true });
  await addUser(files, 'postgres', 999);
  await writeFile(join(files, 'bin/entry-point'), postgresEntryPoint, { mode: 0o755 });
  return [
    `--config.env=PATH=/bin:${bin}`,
    '--config.env=PGDATA=/var/lib/postgresql/data',
    '--config.volume=/var/lib/postgresql/data',
    '--config.entrypoint=/bin/entry-point',
    '--config.cmd=postgres',
    '--config.stopsignal=SIGINT',
  ];
}

/** By the name of the image and of its main program. Each fills a root file system, and returns umoci's flags. */
const recipes: Record<string, (files: string) => Promise<string[]>> = {
  busybox: fillBusybox,
  nginx: fillNginx,
  node: fillNode,
  postgres: fillPostgres,
};

/** Returns the path of an OCI archive. It is built again when this file or the image's main program changes. */
export async function imageArchive(name: string): Promise<string> {
  const fill = recipes[name];
  if (!fill) throw new Error(`a world has no image "${name}", only ${Object.keys(recipes).join(', ')}`);
  const { certPem } = await worldAuthority();
  const { mtimeMs } = await stat(await pathOf(name));
  const key = sha256Hex([certPem, mtimeMs, await readFile(import.meta.filename, 'utf8')].join());
  return cachedFile(`${name}-${key.slice(0, 12)}.tar`, async (archive) => {
    const files = `${archive}.files`;
    const config = await fill(files);
    await writeFiles(files, { [caBundle]: certPem });
    await buildImage(files, { archive, name, config });
  });
}
