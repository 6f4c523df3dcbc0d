/**
 * What to tell a running HAProxy so that it does what the routes say, or that it has to read its files anew. Pure.
 *
 * A new backend takes a spare one, under whose name the process knows it until the next reload. Servers that leave get no new
 * requests and stay for those they have; they are removed later (`leaving`).
 */
import { isDeepStrictEqual } from 'node:util';
import type { Certificate, Routes, Server } from '../routes.ts';
import { certificateLines, connectionsOnly, placeTexts, planTexts, serverOptions } from './configuration.ts';
import type { Paths } from './place.ts';
import { isWatched } from './watched-servers.ts';

/** What the process has. */
export interface Running extends Routes {
  /** Backend → the spare one that it has. */
  aliases: ReadonlyMap<string, string>;
  spares: readonly string[];
  /** `backend/server` that gets nothing new. */
  leaving: ReadonlyMap<string, Server>;
}

export interface Changes {
  commands: string[];
  next: Running;
}

/** What servers in the files have by default, and those added later only when told: without it, each request connects anew. */
const keepsConnections = ' pool-max-conn -1 pool-purge-delay 5s';

/** More than this takes longer than a reload. */
const maxCommands = 1_000;

export function freshlyRead(routes: Routes, spares: readonly string[]): Running {
  return { ...routes, aliases: new Map(), spares, leaving: new Map() };
}

/** Undefined: only a reload does it. */
export function decideChanges(running: Running, routes: Routes, paths: Paths): Changes | undefined {
  if (!isDeepStrictEqual(running.ports, routes.ports)) return undefined;
  if (running.serviceAuthority !== routes.serviceAuthority) return undefined;
  if (running.metricsTokenDigest !== routes.metricsTokenDigest) return undefined;
  const certificates = certificateCommands(running.certificates, routes.certificates, paths);
  const backends = backendCommands(running, routes, paths);
  if (!certificates || !backends) return undefined;
  const known = mapsOf(running, running.aliases, paths);
  const wanted = mapsOf(routes, backends.next.aliases, paths);
  const changes = wanted.map(([file, map], index) => mapCommands(file, known[index]![1], map));
  const commands = [
    ...certificates,
    ...backends.commands,
    ...changes.flatMap(({ set }) => set),
    ...changes.toReversed().flatMap(({ gone }) => gone),
  ];
  return commands.length > maxCommands ? undefined : { commands, next: { ...routes, ...backends.next } };
}

type FileMap = readonly [file: string, map: ReadonlyMap<string, string>];

/** What is named comes before what names it: a host is known once its paths are. */
function mapsOf(routes: Routes, aliases: ReadonlyMap<string, string>, paths: Paths): FileMap[] {
  const nameOf = (target: string): string => aliases.get(target) ?? target;
  const { exact, prefixes } = placeTexts(routes, nameOf);
  return [
    [paths.plans, planTexts(routes.plans, nameOf)],
    [paths.exact, exact],
    [paths.prefixes, prefixes],
    [paths.challenges, routes.challenges],
    [paths.hosts, routes.hosts],
  ];
}

function backendCommands(
  running: Running,
  routes: Routes,
  paths: Paths,
): { commands: string[]; next: Pick<Running, 'aliases' | 'spares' | 'leaving' | 'backends'> } | undefined {
  const [aliases, leaving, spares] = [
    new Map(running.aliases),
    new Map(running.leaving),
    [...running.spares],
  ];
  const commands: string[] = [];
  // One that nobody wants any more keeps its place, without servers: it may be wanted again.
  const backends = new Map(
    [...running.backends.keys()].map((name) => [
      name,
      new Map<string, Server>() as ReadonlyMap<string, Server>,
    ]),
  );
  for (const [name, servers] of routes.backends) {
    if (!running.backends.has(name)) {
      const spare = spares.shift();
      // Spare ones know HTTP alone, and the usual way to try again.
      if (spare === undefined || name.endsWith(connectionsOnly) || routes.retries?.has(name))
        return undefined;
      aliases.set(name, spare);
    }
    backends.set(name, servers);
  }
  for (const [name, servers] of backends) {
    const known = running.backends.get(name) ?? new Map<string, Server>();
    const changes = serverCommands(aliases.get(name) ?? name, { known, servers, leaving, paths });
    if (!changes) return undefined;
    commands.push(...changes);
  }
  return { commands, next: { aliases, spares, leaving, backends } };
}

/** New servers come before others go. */
function serverCommands(
  backend: string,
  {
    known,
    servers,
    leaving,
    paths,
  }: {
    known: ReadonlyMap<string, Server>;
    servers: ReadonlyMap<string, Server>;
    leaving: Map<string, Server>;
    paths: Paths;
  },
): string[] | undefined {
  const commands: string[] = [];
  for (const [name, server] of servers) {
    const place = `${backend}/${name}`;
    const old = known.get(name) ?? leaving.get(place);
    if (
      old &&
      (old.protocol !== server.protocol || old.verified !== server.verified || old.wakes !== server.wakes)
    )
      return undefined;
    const { address, port } = server;
    if (!old)
      commands.push(
        `add server ${place} ${address}:${port}${serverOptions(server, paths)}${keepsConnections}`,
        ...(isWatched(server) ? [`enable health ${place}`] : []),
      );
    else {
      if (old.address !== address || old.port !== port)
        commands.push(`set server ${place} addr ${address} port ${port}`, `set server ${place} health up`);
      if (old.weight !== server.weight) commands.push(`set server ${place} weight ${server.weight ?? 1}`);
    }
    if (!known.has(name)) commands.push(`set server ${place} state ready`);
    leaving.delete(place);
  }
  for (const [name, server] of known) {
    if (servers.has(name)) continue;
    commands.push(`set server ${backend}/${name} state maint`);
    leaving.set(`${backend}/${name}`, server);
  }
  return commands;
}

function mapCommands(
  file: string,
  known: ReadonlyMap<string, string>,
  wanted: ReadonlyMap<string, string>,
): { set: string[]; gone: string[] } {
  // Semicolons part commands; everything else that means something there is no part of a checked path.
  const word = (key: string): string => key.replaceAll(';', '\\;');
  const set = [...wanted].flatMap(([key, value]) => {
    if (known.get(key) === value) return [];
    return [`${known.has(key) ? 'set' : 'add'} map ${file} ${word(key)} ${value}`];
  });
  const gone = [...known.keys()].filter((key) => !wanted.has(key));
  return { set, gone: gone.map((key) => `del map ${file} ${word(key)}`) };
}

/** New certificates are added, and others under the same names exchanged; what goes, or gets other names, goes with a reload. */
function certificateCommands(
  known: ReadonlyMap<string, Certificate>,
  wanted: ReadonlyMap<string, Certificate>,
  paths: Paths,
): string[] | undefined {
  for (const [secret, { hosts, isDefault }] of known) {
    const next = wanted.get(secret);
    if (!isDeepStrictEqual(next?.hosts, hosts) || next?.isDefault !== isDefault) return undefined;
  }
  if ([...wanted].some(([secret, { isDefault }]) => isDefault && !known.has(secret))) return undefined;
  return [...wanted].flatMap(([secret, { pem, hosts }]) => {
    const old = known.get(secret);
    if (old?.pem === pem) return [];
    const file = paths.certificateOf(secret);
    const exchange = [`set ssl cert ${file} <<\n${pem}`, `commit ssl cert ${file}`];
    if (old) return exchange;
    const lines = certificateLines(file, hosts);
    return [
      `new ssl cert ${file}`,
      ...exchange,
      ...lines.map((line) => `add ssl crt-list ${paths.certificates} <<\n${line}`),
    ];
  });
}
