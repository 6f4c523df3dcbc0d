/** Reads a service's `ulimits`, `devices` and lifecycle hooks. */
import { posix } from 'node:path';
import { type Ulimit, ulimitNames } from '../../../api/kinds/tasks/container-settings.ts';
import { readCommand } from './command.ts';
import type { Value, Warn } from './value.ts';

export function readUlimits(mapping: Value | undefined): Ulimit[] {
  const fields = mapping?.fields(ulimitNames) ?? {};
  return ulimitNames.flatMap((name) => {
    const at = fields[name];
    if (!at) return [];
    const written = at.isText ? { soft: at, hard: at } : at.fields(['soft', 'hard']);
    if (!written.soft || !written.hard) throw at.error('set both soft and hard, or one number for both');
    const [soft, hard] = [limitOf(written.soft), limitOf(written.hard)];
    if (hard >= 0 && (soft < 0 || soft > hard)) throw at.error('soft must not be greater than hard');
    return [{ name, soft, hard }];
  });
}

function limitOf(at: Value): number {
  if (!/^(-1|\d{1,15})$/.test(at.text())) throw at.unexpected('a whole number, or -1 for no limit');
  return Number(at.text());
}

export interface Device {
  at: Value;
  source: string;
  target: string;
  permissions: string;
}

export function readDevices(list: Value | undefined): Device[] {
  const devices = (list?.list() ?? []).map((at): Device => {
    const { source = '', target = source, permissions = 'rwm' } = deviceFields(at);
    if (!source.startsWith('/') && source.includes('='))
      throw at.error('CDI names are not supported; request a GPU with the key gpus');
    if (!source.startsWith('/') || !posix.resolve(source).startsWith('/dev/') || !target.startsWith('/'))
      throw at.error('expected a path below /dev, as in /dev/ttyUSB0 or /dev/sda:/dev/xvda:r');
    if (!/^[rwm]{1,3}$/.test(permissions))
      throw at.error(`expected permissions such as r or rwm, got ${JSON.stringify(permissions)}`);
    return { at, source: posix.resolve(source), target: posix.resolve(target), permissions };
  });
  return [...new Map(devices.map((device) => [device.target, device])).values()];
}

function deviceFields(at: Value): Partial<Record<'source' | 'target' | 'permissions', string | undefined>> {
  if (!at.isText) {
    const { source, target, permissions } = at.fields(['source', 'target', 'permissions']);
    return { source: source?.text(), target: target?.text(), permissions: permissions?.text() };
  }
  const [source, second, permissions] = at.text().split(':');
  const isPath = permissions !== undefined || second?.startsWith('/');
  return isPath ? { source, target: second, permissions } : { source, permissions: second };
}

/** Returns the command of `post_start` or `pre_stop`. */
export function readHook(list: Value | undefined, warn: Warn): string[] | undefined {
  const [hook, second] = list?.list() ?? [];
  if (!hook) return undefined;
  if (second) throw second.error('only one hook is supported; join the commands in one shell command');
  const { command, ...others } = hook.fields(['command', 'user', 'privileged', 'working_dir', 'environment']);
  const [other] = Object.values(others);
  if (other) throw other.error("is not supported; a hook runs with the settings of the service's command");
  if (!command) throw hook.error('command is missing');
  return readCommand(command, warn);
}
