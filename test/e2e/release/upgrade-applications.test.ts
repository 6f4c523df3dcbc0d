// @module-tag release
/** Upgrades three servers from the archive of 0.2.0, while clients use a Helm application and the template postgresql. */
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { gantryVersion } from '../../../api/kinds/version.ts';
import { sleep, systemClock } from '../../../lib/clock.ts';
import { eventually, eventuallyPasses } from '../../kit/eventually.ts';
import { WorkingCopy } from '../../kit/git-server.ts';
import { needs, root } from '../../kit/prerequisites.ts';
import type { SeparateMachine } from '../../kit/world/separate-machine.ts';
import { separateMachines } from '../../kit/world/world.ts';
import { imageNameOf, images, patroni, postgresql } from '../catalog/images.ts';
import { hasHistory, previousArtifacts } from '../previous-release.ts';
import { writeImage } from '../programs/image.ts';
import { archiveName, releaseArtifacts } from './artifacts.ts';

const chart = {
  'chart/Chart.yaml': 'apiVersion: v2\nname: site\nversion: 1.0.0\n',
  'chart/values.yaml': 'text: first\n',
  'chart/templates/site.yaml': `apiVersion: apps/v1
kind: Deployment
metadata: {name: "{{ .Release.Name }}"}
spec:
  replicas: 2
  selector: {matchLabels: {app: site}}
  template:
    metadata: {labels: {app: site}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: main
          image: busybox
          imagePullPolicy: IfNotPresent
          command: [sh, -c, "echo {{ .Values.text }} > /tmp/index.html; exec httpd -f -p 8080 -h /tmp"]
          readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1, timeoutSeconds: 30}
---
apiVersion: v1
kind: Service
metadata: {name: "{{ .Release.Name }}"}
spec:
  selector: {app: site}
  ports: [{port: 80, targetPort: 8080}]
`,
};
const databaseValues = 'size=1Gi archiveSize=512Mi memory=256Mi cpu=10m'.split(' ');
const patience = ['--timeout', '220s'];

describe('three servers of 0.2.0', {
  ...needs(root, hasHistory, postgresql, patroni),
  timeout: 1_200_000,
}, () => {
  let servers: [SeparateMachine, SeparateMachine, SeparateMachine];
  let remove: (() => Promise<void>) | undefined;
  let stopGit: (() => unknown) | undefined;
  let repository: WorkingCopy;
  let artifacts: string;
  const login = { host: '', password: '' };
  let site: string;

  const output = async (...args: string[]): Promise<string> => (await servers[0].gantry(...args)).stdout;
  const field = (object: string, path: string): Promise<string> =>
    output('get', object, '-o', `jsonpath={${path}}`);
  const page = () => servers[1].ask(`http://${site}/`, '--max-time', '30');
  const sql = async (query: string): Promise<string> => {
    const url = `postgresql://app:${login.password}@${login.host}/app?connect_timeout=30`;
    return (await servers[2].start('psql', url, '-XAtqc', query)).stdout;
  };
  const applicationTasks = (): Promise<string> => {
    const row = '{.metadata.name} {.metadata.uid} {.status.containerStatuses[*].restartCount}';
    return output('get', 'tasks', '-o', `jsonpath={range .items[*]}${row}{"\\n"}{end}`).then((rows) =>
      (rows.match(/^(db-\d|site-(?!deployer)\S+) .*$/gm) ?? []).join('\n'),
    );
  };

  async function install(from: string, name: string): Promise<void> {
    const prefix = join(servers[0].directory, name);
    await execa('sh', [join(from, 'install.sh'), '--prefix', prefix]);
    for (const machine of servers) machine.command = [join(prefix, 'bin/gantry')];
  }

  async function serveChart(): Promise<void> {
    const [{ directory, address }] = servers;
    repository = new WorkingCopy(join(directory, 'copy'), `git://${address}/site.git`);
    mkdirSync(repository.directory);
    await repository.git('init', '--bare', '--initial-branch=main', '../site.git');
    await repository.git('init', '--initial-branch=main');
    await repository.git('remote', 'add', 'origin', '../site.git');
    await repository.push(chart);
    const flags = ['--export-all', `--base-path=${directory}`, `--listen=${address}`];
    const daemon = servers[0].start(`${await repository.git('--exec-path')}/git-daemon`, ...flags);
    daemon.catch(() => {});
    stopGit = () => daemon.kill();
  }

  beforeAll(async () => {
    artifacts = await releaseArtifacts();
    const previous = await previousArtifacts();
    const made = await separateMachines('rb1', 'rb2', 'rb3');
    remove = made.remove;
    servers = [made.machines.rb1, made.machines.rb2, made.machines.rb3];
    await install(previous, 'previous');
    const [first, ...others] = servers;
    await first.run('server', '--node-name', first.name);
    for (const machine of others) {
      const [token = ''] = /[\w-]+\.[\w-]+\.[\w-]+/.exec(await output('token', 'create', '--server')) ?? [];
      await machine.run('join', first.address, '--server', '--token', token, '--node-name', machine.name);
    }
    const image = join(first.directory, 'image.tar');
    const contents = { busybox: images.busybox(), [imageNameOf('postgresql')]: images.postgresql([17]) };
    for (const [name, content] of Object.entries(contents)) {
      await writeImage(image, name, content);
      await first.gantry('image', 'load', image);
      rmSync(image);
    }
    await serveChart();
    await first.gantry('app', 'create', 'site', '--git', repository.url, '--path', 'chart', ...patience);
    const values = [...databaseValues, `image=${imageNameOf('postgresql')}`].map((value) => `--set=${value}`);
    await first.gantry('app', 'create', 'db', '--template', 'postgresql', ...values, ...patience);
    // The template admits only the Pods of its namespace, and the test's client is a machine.
    const spec = { podSelector: {}, ingress: [{}] };
    await first.apply({
      apiVersion: 'networking.k8s.io/v1',
      kind: 'NetworkPolicy',
      metadata: { name: 'open' },
      spec,
    });
    site = await field('service/site', '.spec.clusterIP');
    login.host = await field('service/db', '.spec.clusterIP');
    login.password = atob(await field('secret/db-password', '.data.db-password'));
    await eventually('the database answers', () =>
      sql('create table if not exists ledger (id int primary key)'),
    );
    await eventuallyPasses(async () => expect(await page()).toBe('first'));
    await install(artifacts, 'current');
  }, 2_400_000);
  afterAll(async () => {
    stopGit?.();
    await remove?.();
  }, 300_000);

  it('upgrade under load, lose no request and no row, and restart no task', async () => {
    const before = await applicationTasks();
    expect(before.split('\n')).toHaveLength(5);
    let isUpgrading = true;
    const [pages, rows, errors] = [[] as (string | undefined)[], [] as number[], [] as string[]];
    const repeat = async (work: (round: number) => Promise<unknown>): Promise<void> => {
      for (let round = 0; isUpgrading; round++) await Promise.all([work(round), sleep(systemClock, 200)]);
    };
    const insert = (id: number) =>
      sql(`insert into ledger values (${id})`).then(
        () => rows.push(id),
        (error: { stderr: string }) => errors.push(error.stderr),
      );
    const load = Promise.all([repeat(async () => pages.push(await page())), repeat(insert)]);
    const { stdout } = await servers[0].run('upgrade', '--to', join(artifacts, archiveName)).finally(() => {
      isUpgrading = false;
      return load;
    });

    console.log(
      `during the upgrade: ${pages.length} requests, ${rows.length} rows, ${errors.length} failed inserts`,
    );
    expect(stdout).toContain(`all machines run ${gantryVersion}`);
    expect(new Set(pages)).toEqual(new Set(['first']));
    expect(errors).toEqual([]);
    expect(rows.length).toBeGreaterThan(10);
    expect(await sql("select string_agg(id::text, ',' order by id) from ledger")).toBe(rows.join());
    expect(await applicationTasks()).toBe(before);
  });

  it('release and roll back the chart that the earlier version installed', async () => {
    await repository.push({ 'chart/values.yaml': 'text: second\n' });
    await output('app', 'sync', 'site', ...patience);
    await eventuallyPasses(async () => expect(await page()).toBe('second'));
    await output('app', 'rollback', 'site', ...patience);
    await eventuallyPasses(async () => expect(await page()).toBe('first'));
  });

  it("move the database to the present template, with its rows and its users' password", async () => {
    const count = await sql('select count(*) from ledger');
    await output('app', 'sync', 'db', ...patience);
    await eventuallyPasses(async () => expect(await sql('select count(*) from ledger')).toBe(count));
    await eventuallyPasses(async () => expect(await output('app', 'list')).toMatch(/^db .*Healthy/m));
  });
});
