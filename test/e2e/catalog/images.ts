/** Images with the names, paths and users of the catalog's upstream images, from this machine's packages. */
import { readdirSync, realpathSync } from 'node:fs';
import { machine } from 'node:os';
import { dirname, join } from 'node:path';
import { catalogDirectory } from '../../../lib/catalog-directory.ts';
import { readTemplateFolders } from '../../../operations/apps/templates/catalog.ts';
import { parseTemplate } from '../../../operations/apps/templates/template.ts';
import type { ImageContent } from '../programs/image.ts';
import { tool, withPatroni } from '../programs/installed.ts';

export const valkey = tool('valkey', 'ci');
export const seaweedfs = tool('seaweedfs', 'release');
export const flink = tool('flink', 'release');
export const jupyter = tool('jupyter', 'release');
export const spark = tool('spark', 'release');
export const postgresql = tool('postgresql', 'ci');

export function imageNameOf(template: string, parameter = 'image'): string {
  const { parameters } = parseTemplate(template, readTemplateFolders(catalogDirectory).get(template)!);
  return parameters.find(({ name }) => name === parameter)!.default!;
}

const Env = ['PATH=/usr/local/bin:/usr/sbin:/usr/bin:/bin'];
const inUsrBin = (names: string) => names.split(/\s+/).map((name) => `/usr/bin/${name}`);
/** The upstream images are based on Ubuntu, so the templates' scripts must run with dash and the GNU tools. */
const gnuTools = inUsrBin(
  'sh cat cmp cp cut date find grep gzip head ln ls mv rm sed sleep sort sync tar tee timeout',
);

export function java() {
  const home = dirname(dirname(realpathSync('/usr/bin/javac')));
  return {
    paths: [
      ...gnuTools,
      ...inUsrBin('bash curl'),
      ...['bin/java', 'conf', 'lib'].map((name) => join(home, name)),
    ],
    exclude: ['libatk*', 'libawt_xawt*', 'libsplashscreen*', 'src.zip', 'classes_nocoops.jsa'],
    Env: (bin: string) => [`PATH=${bin}:${home}/bin:/usr/bin:/bin`, `JAVA_HOME=${home}`],
  };
}

/** The directories of Flink's distribution, which conda-forge divides between two packages. */
export function flinkDirectories() {
  const [python] = readdirSync(join(flink.path, 'lib'));
  const scripts = join(flink.path, `lib/${python}/site-packages/pyflink`);
  return {
    bin: join(scripts, 'bin'),
    conf: join(scripts, 'conf'),
    lib: join(flink.path, 'pyflink/lib'),
    'bin/bash-java-utils.jar': join(flink.path, 'pyflink/bin/bash-java-utils.jar'),
  };
}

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
    const { paths, exclude } = withPatroni();
    const programs = 'initdb postgres psql'
      .split(' ')
      .concat(readdirSync(join(postgresql.path, 'bin')).filter((name) => name.startsWith('pg_')));
    const modules = ['dict_snowball', 'libpqwalreceiver', 'pg_stat_statements', 'plpgsql'].map(
      (name) => `lib/${name}.so`,
    );
    const server = [...programs.map((name) => `bin/${name}`), ...modules, 'share'];
    const wrappers = programs.map((name) => [
      `usr/lib/postgresql/17/bin/${name}`,
      `#!/bin/sh\nexec ${postgresql.path}/bin/${name} "$@"\n`,
    ]);
    return {
      paths: [...paths, ...server.map((path) => join(postgresql.path, path)), ...gnuTools],
      exclude: [...exclude, 'terminfo', 'share/doc', 'share/man', 'share/locale'],
      files: {
        'etc/passwd': 'postgres:x:101:103::/home/postgres:/bin/sh\n',
        ...Object.fromEntries(wrappers),
      },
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

  'object-store': (): ImageContent => ({
    paths: [join(seaweedfs.path, 'bin/weed'), '/usr/bin/curl'],
    files: {
      'etc/passwd': 'seaweed:x:1000:1000::/home/seaweed:/bin/sh\n',
      'entrypoint.sh': '#!/bin/sh\nexec weed -logtostderr=true "$@"\n',
    },
    config: { Env: [`${Env[0]}:${seaweedfs.path}/bin`], Entrypoint: ['/entrypoint.sh'], WorkingDir: '/data' },
  }),

  etcd: (): ImageContent => ({
    paths: ['/usr/bin/etcd'],
    files: { 'usr/local/bin/etcd': '#!/bin/sh\nexec /usr/bin/etcd "$@"\n' },
    config: { Env },
  }),

  flink: (): ImageContent => ({
    ...java(),
    moved: Object.fromEntries(
      Object.entries(flinkDirectories()).map(([name, path]) => [`opt/flink/${name}`, path]),
    ),
    files: { 'etc/passwd': 'flink:x:9999:9999::/opt/flink:/bin/sh\n' },
    config: { Env: [...java().Env('/opt/flink/bin'), 'FLINK_HOME=/opt/flink'], WorkingDir: '/opt/flink' },
  }),

  notebook: (): ImageContent => ({
    paths: [
      ...java().paths,
      ...[
        'bin/python',
        'bin/python3',
        'bin/python3.12',
        'bin/jupyter',
        'bin/jupyter-lab',
        'etc/jupyter',
        'share/jupyter',
        'lib/python3.12',
        'lib/libzmq.so.5',
      ].map((name) => join(jupyter.path, name)),
    ],
    exclude: [...java().exclude, 'tests', '*.js.map', 'debugpy*', 'typeshed', 'include'],
    moved: { 'usr/local/spark': join(spark.path, 'pyspark') },
    files: {
      'etc/passwd': 'jovyan:x:1000:100::/home/jovyan:/usr/bin/bash\n',
      // Without root, the upstream entry point only runs its hooks, of which one puts Spark on Python's path.
      'usr/bin/start.sh':
        '#!/usr/bin/bash\n. $SPARK_HOME/sbin/spark-config.sh\nPYTHONPATH=$PYTHONPATH:$SPARK_HOME/python/lib/pyspark.zip exec "$@"\n',
    },
    config: {
      Env: [...java().Env(`${jupyter.path}/bin`), 'SPARK_HOME=/usr/local/spark', 'HOME=/home/jovyan'],
      Entrypoint: ['start.sh'],
      WorkingDir: '/home/jovyan',
    },
  }),

  ci: (): ImageContent => ({
    paths: [
      ...inUsrBin('make gcc as ld'),
      ...[
        '/usr/lib/gcc',
        ...['crt1.o', 'crti.o', 'crtn.o', 'libc.a'].map((name) => `/usr/lib/${machine()}-linux-gnu/${name}`),
      ],
    ],
    exclude: ['cc1plus', 'lto1', 'f951', 'lib*san*', 'libstdc++*'],
    config: { Env },
  }),
};
