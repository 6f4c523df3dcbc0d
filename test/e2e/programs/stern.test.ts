// @module-tag release
/** Runs stern, a Go program that watches Pods and follows the log of each container as it starts. */
import { describe, expect, it, onTestFailed, onTestFinished } from 'vitest';
import { eventuallyPasses } from '../../kit/eventually.ts';
import { needs } from '../../kit/prerequisites.ts';
import { newestKubectl } from '../local-cluster.ts';
import { tool } from './installed.ts';
import { IsolatedCluster } from './isolated-cluster.ts';

const stern = tool('stern/bin/stern', 'release');

/** The container fails when it finds the file /tmp/crash, which its next run does not have. */
const server = `trap 'echo "stopped $VERSION"; exit' TERM; echo "started $VERSION"
until [ -e /tmp/crash ]; do sleep 0.2; done; echo crashed; exit 1`;

const labels = { app: 'web' };
const container = (name: string, script: string) => ({
  name,
  image: 'busybox',
  command: ['sh', '-c', script],
  env: [{ name: 'VERSION', value: 'v1' }],
});
const deployment = {
  apiVersion: 'apps/v1',
  kind: 'Deployment',
  metadata: { name: 'web' },
  spec: {
    selector: { matchLabels: labels },
    template: {
      metadata: { labels },
      spec: {
        initContainers: [container('init', 'echo "prepared $VERSION"')],
        containers: [container('main', server)],
      },
    },
  },
};

describe('stern', needs(stern), () => {
  const cluster = new IsolatedCluster('stern', () => ['--nodes', '2']);
  const rollOut = () => cluster.kubectl('rollout', 'status', 'deployment/web', '--timeout=180s');

  it('prints each line of a Deployment once, through a crash and a rollout', async () => {
    await cluster.run([newestKubectl(), 'apply', '-f', '-'], { input: JSON.stringify(deployment) });
    await rollOut();
    const ended = new AbortController();
    const follower = cluster.start([stern.path, 'deployment/web', '--output=raw'], {
      cancelSignal: ended.signal,
    });
    const running = follower.catch(() => {});
    onTestFinished(async () => {
      ended.abort();
      await running;
    });
    let [output, notices] = ['', ''];
    follower.stdout.on('data', (part) => (output += part));
    follower.stderr.on('data', (part) => (notices += part));
    onTestFailed(() => console.error(notices));
    const expected: string[] = [];
    const untilPrinted = (...lines: string[]) => {
      expected.push(...lines);
      return eventuallyPasses(async () => expect(output.trim().split('\n').sort()).toEqual(expected.sort()));
    };

    await untilPrinted('prepared v1', 'started v1');
    await cluster.kubectl('exec', 'deployment/web', '--', 'touch', '/tmp/crash');
    await untilPrinted('crashed', 'started v1');
    await cluster.kubectl('set', 'env', 'deployment/web', 'VERSION=v2');
    await rollOut();
    await untilPrinted('prepared v2', 'started v2', 'stopped v1');
    expect(notices).not.toMatch(/failed|error/i);
  });

  it('prints the last lines of a finished Job, with their time and origin', async () => {
    await cluster.kubectl('create', 'job', 'count', '--image=busybox', '--', 'seq', '100');
    await cluster.kubectl('wait', '--for=condition=Complete', 'job.batch/count', '--timeout=180s');
    const flags = ['--no-follow', '--tail=2', '--since=10m', '--timestamps', '--output=json'];
    const lines = (await cluster.run([stern.path, 'job/count', ...flags])).split('\n');
    const nodeName = await cluster.field('.items[0].spec.nodeName', 'pods', '-l', 'job-name=count');
    expect(lines.map((line) => JSON.parse(line))).toMatchObject(
      [99, 100].map((number) => ({
        message: expect.stringMatching(new RegExp(`^\\d{4}-\\S+ ${number}$`)),
        containerName: 'count',
        nodeName,
      })),
    );
  });
});
