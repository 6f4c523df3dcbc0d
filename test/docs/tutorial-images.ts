/**
 * Substitutes for the public images that the tutorial uses, because tests have no internet access. They contain this
 * machine's Node.js, npm and PostgreSQL, and a local registry serves them as a mirror of Docker Hub.
 */
import { cp, mkdir, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { execa } from 'execa';
import { buildImage } from '../../nodeagent/images/archives/image-build.ts';
import { createRoot, pathOf } from '../kit/program-root.ts';
import type { TestRegistry } from '../kit/registry.ts';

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

/** Each function fills a root file system, and returns the image's configuration. */
export const tutorialImages: Record<string, (files: string) => Promise<string[]>> = {
  'node:22-slim': async (files) => {
    const npm = await pathOf('npm');
    await createRoot(files, [process.execPath, join(npm, '../..')]);
    await symlink(npm, join(files, 'bin/npm'));
    return [
      `--config.env=PATH=/bin:${dirname(process.execPath)}`,
      '--config.env=HOME=/root',
      '--config.env=npm_config_update_notifier=false',
    ];
  },
  'postgres:16': async (files) => {
    const bin = dirname(await pathOf('initdb'));
    const { stdout } = await execa(join(bin, 'pg_config'), ['--sharedir', '--pkglibdir']);
    const [share = '', modules = ''] = stdout.split('\n');
    await createRoot(files, [
      ...['postgres', 'initdb', 'psql', 'pg_dump', 'pg_isready'].map((name) => join(bin, name)),
      ...['plpgsql.so', 'dict_snowball.so'].map((name) => join(modules, name)),
    ]);
    const filter = (path: string): boolean => !/^\/(terminfo|man|doc|locale)$/.test(path.slice(share.length));
    await cp(share, join(files, share), { recursive: true, filter });
    for (const path of ['etc', 'var/run/postgresql']) await mkdir(join(files, path), { recursive: true });
    await writeFile(join(files, 'etc/passwd'), 'root:x:0:0::/:/bin/sh\npostgres:x:999:999::/:/bin/sh\n');
    await writeFile(join(files, 'etc/group'), 'root:x:0:\npostgres:x:999:\n');
    await writeFile(join(files, 'bin/entry-point'), postgresEntryPoint, { mode: 0o755 });
    return [
      `--config.env=PATH=/bin:${bin}`,
      '--config.env=PGDATA=/var/lib/postgresql/data',
      '--config.volume=/var/lib/postgresql/data',
      '--config.entrypoint=/bin/entry-point',
      '--config.cmd=postgres',
      '--config.stopsignal=SIGINT',
    ];
  },
};

/** Pushes the images, and returns the path of a registries.conf that redirects Docker Hub to the registry. */
export async function publishTutorialImages(registry: TestRegistry, directory: string): Promise<string> {
  for (const [index, [name, fill]] of Object.entries(tutorialImages).entries()) {
    const files = join(directory, `image-${index}`);
    const archive = `${files}.tar`;
    await buildImage(files, { archive, name, config: await fill(files) });
    await registry.push(`oci-archive:${archive}`, `library/${name}`);
  }
  const file = join(directory, 'registries.conf');
  await writeFile(
    file,
    `[[registry]]\nprefix = "docker.io"\nlocation = "${registry.host}"\ninsecure = true\n`,
  );
  return file;
}
