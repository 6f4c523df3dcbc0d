/** Images with the names, paths and users of the catalog's upstream images, from this machine's packages. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { catalogDirectory } from '../../../lib/catalog-directory.ts';
import { readTemplateFolders } from '../../../operations/apps/templates/catalog.ts';
import { parseTemplate } from '../../../operations/apps/templates/template.ts';
import type { ImageContent } from '../programs/image.ts';
import { tool, withPython } from '../programs/installed.ts';

export const valkey = tool('valkey', 'ci');
export const postgresqlVersion = () => readdirSync('/usr/lib/postgresql')[0]!;

export function imageNameOf(template: string): string {
  const { parameters } = parseTemplate(template, readTemplateFolders(catalogDirectory).get(template)!);
  return parameters.find(({ name }) => name === 'image')!.default!;
}

const Env = ['PATH=/usr/local/bin:/usr/sbin:/usr/bin:/bin'];
const inUsrBin = (names: string) => names.split(/\s+/).map((name) => `/usr/bin/${name}`);
/** The upstream images are based on Ubuntu, so the templates' scripts must run with dash and the GNU tools. */
const gnuTools = inUsrBin(
  'sh cat cmp cp cut date find grep gzip head ln ls mv rm sed sleep sort sync tar tee timeout',
);

export const images = {
  valkey: (): ImageContent => ({
    paths: ['valkey-server', 'valkey-cli'].map((name) => join(valkey.path, 'bin', name)),
    files: {
      'etc/passwd': 'valkey:x:999:999::/data:/bin/sh\n',
      // Without root, the upstream entry point only requires a writable working directory and sets the umask.
      'usr/local/bin/docker-entrypoint.sh': '#!/bin/sh -e\ntest -w .\numask 077\nexec "$@"\n',
    },
    config: {
      Env: [`${Env[0]}:${valkey.path}/bin`],
      Entrypoint: ['docker-entrypoint.sh'],
      WorkingDir: '/data',
    },
  }),

  postgresql(): ImageContent {
    const { paths, exclude } = withPython(...inUsrBin('patroni patronictl'));
    const server = ['lib', 'share'].map((part) => `/usr/${part}/postgresql/${postgresqlVersion()}`);
    return {
      paths: [...paths, ...server, ...gnuTools, '/usr/share/zoneinfo/UTC'],
      exclude: [...exclude, 'llvmjit*', 'bitcode'],
      files: { 'etc/passwd': 'postgres:x:101:103::/home/postgres:/bin/sh\n' },
      config: { Env },
    };
  },

  mariadb: (): ImageContent => ({
    paths: [
      ...gnuTools,
      ...inUsrBin(`bash socat ss ps xargs mktemp mariadb mariadb-install-db mariadb-backup mbstream my_print_defaults
        resolveip wsrep_sst_common wsrep_sst_mariabackup`),
      ...['/usr/sbin/mariadbd', '/usr/lib/galera', '/usr/share/mysql'],
    ],
    files: { 'etc/passwd': 'mysql:x:999:999::/var/lib/mysql:/bin/sh\n' },
    config: { Env },
  }),
};
