import {
  appendFileSync,
  closeSync,
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  unlinkSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { silentLogger } from '../../../lib/logger.ts';
import { logPaths } from '../../../nodeagent/logs/log-files.ts';
import { PodLogs, removeLogs } from '../../../nodeagent/logs/pod-logs.ts';
import type { TaskRecord } from '../../../nodeagent/task/task-record.ts';
import { createKubeletDirectories } from '../../../nodeagent/volumes/host-root.ts';
import { container, record, task, testUid } from '../../kit/nodeagent-objects.ts';

describe.each([
  ['the same file system', tmpdir()],
  ['another file system', '/dev/shm'],
])('with the log directory on %s', (_where, parent) => {
  const isSame = parent === tmpdir();
  let hostRoot = '';
  let logDirectory = '';
  let logs: PodLogs;
  beforeEach(async () => {
    hostRoot = mkdtempSync(join(tmpdir(), 'gantry-host-root-'));
    logDirectory = mkdtempSync(join(parent, 'gantry-logs-'));
    await createKubeletDirectories(hostRoot, silentLogger);
    logs = new PodLogs({ hostRoot, logDirectory, logger: silentLogger });
  });
  afterEach(() => {
    for (const directory of [hostRoot, logDirectory]) rmSync(directory, { recursive: true });
  });

  const inLog = (...parts: string[]): string => join(hostRoot, 'var/log', ...parts);
  const shown = (file = 'main/0.log'): string => inLog('pods', `default_web-0-0_${testUid}`, file);
  const own = (start = 0): string => logPaths(logDirectory, testUid, 'main').current(start);
  const entries = (): string[] => ['pods', 'containers'].flatMap((name) => readdirSync(inLog(name)));
  const linked = (): string[] =>
    readdirSync(inLog('containers'))
      .map((name) => readFileSync(inLog('containers', name), 'utf8'))
      .sort();

  /** Does what the agent and the runtime do when the task's first container starts. */
  function start(of: TaskRecord, text: string): TaskRecord {
    const main = of.containers[0]!;
    logs.prepare(of, main.name);
    const path = logPaths(logDirectory, of.uid, main.name).current(main.starts++);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
    logs.link(of);
    return of;
  }

  it('the files are in /var/log/pods, with links whose names collectors can parse', () => {
    start(record(), 'first');
    expect(realpathSync(own())).toBe(shown());
    const [name = ''] = readdirSync(inLog('containers'));
    expect(name).toMatch(/^web-0-0_default_main-[0-9a-f]{64}\.log$/);
    expect(realpathSync(inLog('containers', name))).toBe(shown());
  });

  it('only the current and the previous run have links', () => {
    const web = record();
    for (const text of ['0', '1', '2']) start(web, text);
    expect(linked()).toEqual(['1', '2']);
  });

  it('the longest names are shortened to fit a file name', () => {
    const metadata = { name: 'p'.repeat(253), namespace: 'n'.repeat(63) };
    start(record(task({ metadata, spec: { containers: [container({ name: 'c'.repeat(63) })] } })), 'long');
    expect(linked()).toEqual(['long']);
    expect(readdirSync(inLog('containers'))[0]).toMatch(/^p+_n{63}_c{63}-[0-9a-f]{64}\.log$/);
  });

  it("a deleted task leaves /var/log and keeps its logs, and its successor's links stay", async () => {
    const old = start(record(), 'old');
    start(record(task({ metadata: { uid: 'successor' } })), 'new');
    for (let times = 0; times < 2; times++) await logs.withdraw(old);
    expect(readdirSync(inLog('pods'))).toEqual(['default_web-0-0_successor']);
    expect(linked()).toEqual(['new']);
    expect(readFileSync(own(), 'utf8')).toBe('old');
    expect(readdirSync(logDirectory).sort()).toEqual([testUid, 'successor']);
  });

  it('a container that an earlier release started keeps writing to its log', async () => {
    mkdirSync(dirname(own()), { recursive: true });
    const file = openSync(own(), 'a');
    writeSync(file, 'before ');
    const web = record(task(), {}, { starts: 1 });
    await logs.adopt([web]);
    logs.link(web);
    writeSync(file, 'after');
    closeSync(file);
    expect([readFileSync(own(), 'utf8'), ...linked()]).toEqual(['before after', 'before after']);
    expect(lstatSync(dirname(dirname(shown()))).isDirectory()).toBe(isSame);
    await logs.withdraw(web);
    expect([entries(), readFileSync(own(), 'utf8')]).toEqual([[], 'before after']);
  });

  it('an agent that was killed between a move and its link finds the logs', async () => {
    const web = start(record(), 'kept');
    unlinkSync(join(logDirectory, testUid));
    await logs.adopt([web]);
    expect(readFileSync(own(), 'utf8')).toBe('kept');
  });

  it("a starting agent removes its unknown tasks from /var/log, but not another program's", async () => {
    start(record(), 'unknown');
    mkdirSync(inLog('pods', 'default_other_1234'));
    await logs.adopt([]);
    expect(entries()).toEqual(['default_other_1234']);
  });

  it('a container starts again after /var/log was emptied', async () => {
    const web = start(record(), 'lost');
    rmSync(inLog(), { recursive: true });
    await createKubeletDirectories(hostRoot, silentLogger);
    start(web, 'again');
    expect(readFileSync(shown('main/1.log'), 'utf8')).toBe('again');
  });

  it('a container has a log even if /var/log is unusable', () => {
    rmSync(inLog(), { recursive: true });
    appendFileSync(inLog(), '');
    start(record(), 'private');
    expect(readFileSync(own(), 'utf8')).toBe('private');
  });

  it('deleting logs to free space deletes the files, not only the link', async () => {
    start(record(), 'large');
    await removeLogs(logDirectory, testUid);
    expect([entries(), existsSync(own())]).toEqual([[], false]);
  });

  it('the files stay on the disk that an administrator chose', () => {
    logs = new PodLogs({ hostRoot, logDirectory, staysOnLogDisk: true, logger: silentLogger });
    start(record(), 'chosen');
    expect(realpathSync(shown())).toBe(isSame ? shown() : own());
    expect(linked()).toEqual(['chosen']);
  });
});
