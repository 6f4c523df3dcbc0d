/**
 * Finds the network addresses in a task's settings, and the Services that they name. Pure functions.
 *
 * Invariant: the work is bounded whatever the settings hold, because shared controllers call this too.
 */
import { composeObjectName } from './compose-annotations.ts';
import type { Setting } from './task-settings.ts';

export interface Address {
  /** In lower case. */
  host: string;
  port?: number | undefined;
}

export interface SettingAddress extends Address {
  setting: Setting;
  /** Whether the text must be an address. Otherwise, as with `cache:80`, it is one only if such a Service exists. */
  isExplicit: boolean;
}

const maxCharacters = 64 * 1024;
const maxWordLength = 1000;
const maxAddresses = 64;

const defaultPorts = new Map(
  Object.entries({
    http: 80,
    https: 443,
    ws: 80,
    wss: 443,
    postgres: 5432,
    postgresql: 5432,
    mysql: 3306,
    redis: 6379,
    amqp: 5672,
    mongodb: 27017,
    nats: 4222,
  }),
);
/** In these URLs, a path or a bucket follows the slashes. */
const schemesWithoutHost = /^(file|unix|sqlite3?|s3a?|gs)$/;
const hostKey = /(host(name)?|addr(ess)?|server|endpoint|broker|upstream|url|uri)s?$/i;
/** These settings hold the program's own names, or hosts to which it does not connect. */
const ownKey = /allowed|trusted|listen|bind|advertise|public|origin|virtual|no_proxy|^hostname$/i;
const hostAndPort = /^([a-z\d][\w.-]{0,252})(?::(\d{2,5}))?$/i;

export function addressesInSettings(settings: readonly Setting[]): SettingAddress[] {
  const variables = new Map(settings.map(({ name, value }) => [name.toUpperCase(), value]));
  const found: SettingAddress[] = [];
  let budget = maxCharacters;
  for (const setting of settings) {
    const { type, name, value } = setting;
    if (value.length > budget || (type === 'variable' && ownKey.test(name))) continue;
    budget -= value.length;
    const key = type === 'command' ? '' : name;
    const sibling = hostKey.test(key) ? variables.get(key.replace(hostKey, 'PORT').toUpperCase()) : undefined;
    const text = value.replace(/^[ \t]*#.*/gm, '');
    for (const { host, port = portOf(sibling), isExplicit } of addressesIn(text, key))
      if (found.push({ host, port, isExplicit, setting }) === maxAddresses) return found;
  }
  return found;
}

/** Finds URLs, `host:port`, and hosts that follow a word such as `host=` or `-h`. `key` is the name of the text. */
export function addressesIn(text: string, key = ''): Omit<SettingAddress, 'setting'>[] {
  // Remove credentials first, so that no part of a password is taken for a host.
  const words = text
    .split(/\s+/)
    .filter((word) => word.length <= maxWordLength)
    .flatMap((word) => word.replace(/:\/\/(?:(?!:\/\/).)*@/g, '://').split(/["'`,;=()[\]{}<>]+/))
    .map((word) => word.replace(/[:.]$/, ''))
    .filter(Boolean);
  return words.flatMap((word, at) => {
    const before = words[at - 1] ?? key;
    const [, scheme, authority] = /^(?:\w+:)?([a-z][a-z\d]*)[\w+]{0,20}:\/\/([^/?#]*)/.exec(word) ?? [];
    const [, host, port] = hostAndPort.exec(authority ?? word) ?? [];
    if (!host || !isRemote(host) || schemesWithoutHost.test(scheme ?? '') || ownKey.test(before)) return [];
    const isNamed = hostKey.test(before) || before === '-h';
    if (!scheme && !port && !isNamed && !/\.svc(\.|$)/.test(host)) return [];
    const following = /^(-p|-*port)$/i.test(words[at + 1] ?? '') ? words[at + 2] : undefined;
    return {
      host: host.toLowerCase(),
      port: portOf(port ?? following) ?? defaultPorts.get(scheme ?? ''),
      isExplicit: scheme !== undefined || (isNamed && words.length === 1),
    };
  });
}

function isRemote(host: string): boolean {
  if (/^[\d.]+$/.test(host)) return /^(?!127\.|0\.)\d+(\.\d+){3}$/.test(host);
  return !/^(localhost|true|false|none)$/i.test(host);
}

function portOf(text: string | undefined): number | undefined {
  return /^\d{1,5}$/.test(text ?? '') && Number(text) <= 65_535 ? Number(text) : undefined;
}

export interface ClusterName {
  kind: 'Service' | 'Job';
  namespace: string;
  name: string;
}

/** Returns the objects for which a host name can stand in the cluster's DNS, the most likely first. */
export function clusterNamesOf(host: string, own: string): ClusterName[] {
  const labels = host.split('.');
  const service = (name: string, namespace = own): ClusterName => ({ kind: 'Service', namespace, name });
  const root = labels.findIndex((label, at) => at >= 2 && (label === 'svc' || label === 'task'));
  if (root >= 0)
    return [
      { ...service(labels[root - 2]!, labels[root - 1]), kind: labels[root] === 'svc' ? 'Service' : 'Job' },
    ];
  const [first = '', second = '', third] = labels;
  return [
    service(composeObjectName(host)),
    ...(labels.length === 2 ? [service(second), service(first, second)] : []),
    ...(labels.length === 3 && third === own ? [service(second)] : []),
  ];
}
