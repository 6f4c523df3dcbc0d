// @module-tag ci
/** Tests what a log collector that mounts only /var/log can read, with real containers on both drivers. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { silentLogger } from '../../../lib/logger.ts';
import { rotateLog } from '../../../nodeagent/logs/log-rotation.ts';
import { PodLogs } from '../../../nodeagent/logs/pod-logs.ts';
import { liveCid } from '../../../nodeagent/task/task-record.ts';
import { createKubeletDirectories } from '../../../nodeagent/volumes/host-root.ts';
import { patience } from '../../kit/eventually.ts';
import { LocalAgent } from './local-agent.ts';

/** Prints each word that the test writes to /tmp/say, and exits at the word `exit`. */
const speaker = `echo started; while :; do
  if [ -s /tmp/say ]; then word=$(cat /tmp/say); rm /tmp/say; echo $word; [ $word = exit ] && exit 1; fi
  sleep 0.05
done`;

describe.each(['oci', 'cri'] as const)('a log collector on the %s driver', (driver) => {
  const agent = new LocalAgent(driver);
  afterAll(() => agent.remove());

  it('reads a log through an upgrade, a rotation and a restart, until the task is deleted', async () => {
    await agent.up();
    await agent.create('web', { command: ['sh', '-c', speaker] });
    const web = await agent.running('web');
    await expect.poll(() => readFileSync(agent.logOf(web, 'main'), 'utf8'), patience).toContain('started');
    await agent.stop();

    const hostRoot = join(agent.rootDirectory, 'host');
    await createKubeletDirectories(hostRoot, silentLogger);
    const logDirectory = join(agent.rootDirectory, 'logs');
    const podLogs = new PodLogs({ hostRoot, logDirectory, logger: silentLogger });
    await agent.up({ hostRoot, podLogs, allowsAnyHostPath: true });
    const volumeMounts = [{ name: 'logs', mountPath: '/var/log', readOnly: true }];
    const volumes = [{ name: 'logs', hostPath: { path: '/var/log' } }];
    await agent.create('collector', { command: ['sleep', '1000'], volumeMounts }, { volumes });
    await agent.running('collector');
    const cidOf = (name: string): string =>
      liveCid(agent.records.find(({ task }) => task.metadata.name === name)!.containers[0]!)!;
    const collects = async (files: string, words: string[]): Promise<void> => {
      const command = ['sh', '-c', `cut -d' ' -f2- /var/log/${files} | sort`];
      const read = async () =>
        (await agent.runtime.run(cidOf('collector'), command, AbortSignal.any([]))).output;
      await expect.poll(read, patience).toBe(words.map((word) => `stdout F ${word}\n`).join(''));
    };
    const say = (word: string): void => writeFileSync(agent.inside(web, '/tmp/say'), word);
    const [links, directory] = [
      'containers/web_default_main-*.log',
      `pods/default_web_${web.metadata.uid}/main`,
    ];

    say('upgraded');
    await collects(links, ['started', 'upgraded']);
    await rotateLog(agent.runtime, cidOf('web'), agent.logOf(web, 'main'));
    await expect.poll(() => readFileSync(agent.logOf(web, 'main'), 'utf8'), patience).toBe('');
    say('exit');
    await collects(links, ['exit', 'started']);
    await collects(`${directory}/0.log.1`, ['started', 'upgraded']);
    await collects(`${directory}/1.log`, ['started']);

    await Promise.all([agent.delete('web'), agent.delete('collector')]);
    const left = () => ['pods', 'containers'].flatMap((name) => readdirSync(join(hostRoot, 'var/log', name)));
    await expect.poll(left, patience).toEqual([]);
  });
});
