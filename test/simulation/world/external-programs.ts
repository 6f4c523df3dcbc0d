/**
 * Models of the functions with which Gantry runs other programs or uses the kernel. The simulation's bundle has these
 * in place of the originals that test/simulation/bundle.ts lists.
 */

import { refsDigest } from '../../../api/kinds/applications/idle-digests.ts';
import type { Application } from '../../../api/kinds/resources.ts';
import { ApiError } from '../../../api/meta/api-error.ts';
import type { MachineRequest } from '../../../controllers/autoscaling/node-pool/provider/request.ts';
import type { ProgramCall, ProgramResult } from '../../../controllers/toolkit/operator-program.ts';
import { nextTurn } from '../../../lib/in-turns.ts';
import type { CommandOutcome } from '../../../nodeagent/command.ts';
import type { ViewOrder } from '../../../nodeagent/volumes/point-in-time/make-view.ts';
import { delay, delayBetween, kernel, Process, self } from '../kernel/kernel.ts';
import { trace } from '../kernel/trace.ts';
import type { Machine } from './machine.ts';
import { readRows, writeRows } from './rows.ts';

const machine = (): Machine => self().host as Machine;

/** Mounts and ownership have no effect on the modelled disk. */
export async function tryCommand(): Promise<CommandOutcome> {
  return { exitCode: 0, stdout: '', stderr: '' };
}

export const tryStartCommand = tryCommand;
export const sharedLibrariesOf = async () => [];
export const listeningPortsOf = async () => undefined;
export const programProblem = async () => undefined;
export const selfSigned = async () => 'certificate';
export const openNodePath = async () => undefined;
export const openWhole = async () => ({ source: '/', origin: '/' });

const lastSlices = new WeakMap<Process, Promise<void>>();

/** Each process has its own queue of time slices. In a shared one, a killed process would block all others. */
export function nextSlice(): Promise<void> {
  const slice = (lastSlices.get(self()) ?? Promise.resolve()).then(nextTurn);
  lastSlices.set(self(), slice);
  return slice;
}

export async function makeView({ source, uid, name }: ViewOrder): Promise<string> {
  await delayBetween(50, 2000);
  const view = `/run/views/${uid}/${name}`;
  machine().disk.mkdirSync(view, { recursive: true });
  writeRows(machine(), view, readRows(machine(), source));
  return view;
}

/** The script that kills `AtMostOnce` tasks at the deadline of the node's lease, even if the agent is dead. */
export async function ensureGuard(directory: string): Promise<void> {
  const host = machine();
  if ([...host.processes].some(({ name }) => name.endsWith('/guard'))) return;
  const read = (file: string) => host.disk.readFileSync(`${directory}/${file}`).toString().trim();
  new Process(host, 'guard').after(0, async () => {
    for (; ; await delay(1000))
      if (kernel.nowMs / 1000 >= Number.parseInt(read('deadline'), 10))
        for (const uid of host.disk.readdirSync(`${directory}/tasks`))
          host.runtime.killGroup(read(`tasks/${uid}`));
  });
}

/** The machine provider of a node pool. Its calls are idempotent, as the manual requires. */
export async function runProgram({ input }: ProgramCall): Promise<ProgramResult> {
  const { world } = machine();
  const { do: verb, machine: name, labels } = input as MachineRequest;
  await delayBetween(200, 10_000);
  if (!world.reaches('cloud')) return { ok: false, message: 'the cloud is unavailable' };
  trace.add(() => `the cloud runs ${verb} for ${name}`);
  trace.count(`machine ${verb}`);
  if (verb === 'release') world.machine(name)?.powerOff(Number.POSITIVE_INFINITY);
  else if (world.machine(name)?.isGone !== false) world.addMachine(name, labels);
  await delayBetween(200, 5000);
  return { ok: true, text: '' };
}

/** The controllers' request to the Git server for a sleeping deployer. */
export async function haveRefsChanged(application: Application): Promise<boolean> {
  const { world } = machine();
  const prefix = `${application.metadata.namespace}/`;
  await delayBetween(5, 300);
  if (!world.reaches('git')) throw new Error('the Git server is unavailable');
  const branches = new Map(
    [...world.branches].flatMap(([key, { commit }]) =>
      key.startsWith(prefix) ? [[key.slice(prefix.length), commit] as const] : [],
    ),
  );
  const followed = { ref: 'refs/heads/main', commit: branches.get('main') ?? '' };
  branches.delete('main');
  trace.count('check for a sleeping deployer');
  return refsDigest(application, { followed, branches }) !== application.status.idle?.refs;
}

/** git, with a repository for each tenant. */
export async function runTool(
  { directory }: { directory: string },
  [, verb, ...args]: string[],
): Promise<object> {
  const { world, disk } = machine();
  const last = args.at(-1) ?? '';
  const tenant = self().name.split('/')[1];
  await delayBetween(5, 300);
  const head = world.branches.get(`${tenant}/${/^\+refs\/heads\/(.*):/.exec(last)?.[1]}`);
  if (((verb === 'ls-remote' || verb === 'fetch') && !world.reaches('git')) || (verb === 'fetch' && !head))
    throw new ApiError('BadRequest', `git ${verb}: unable to access the repository`);
  if (verb === 'fetch') disk.fromJSON({ 'app.yaml': head!.manifests, '../commit': head!.commit }, directory);
  if (verb === 'log')
    return { stdout: `${disk.readFileSync(`${directory}/../commit`)}\n${tenant}\nChange the shop` };
  const refs = [...world.branches]
    .filter(([key]) => key.startsWith(`${tenant}/`))
    .map(([key, { commit }]) => `${commit}\trefs/heads/${key.slice(`${tenant}/`.length)}\n`);
  return { stdout: verb === 'ls-remote' ? `ref: refs/heads/main\tHEAD\n${refs.join('')}` : '' };
}
