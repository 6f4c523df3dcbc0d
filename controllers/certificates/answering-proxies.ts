/** Whether the proxies of the ways in answer an authority for these hosts: asked before it is, as it may look at any node, and counts what fails. */
import { request } from 'node:http';
import { Task } from '../../api/kinds/resources.ts';
import { isConditionTrue } from '../../api/meta/conditions.ts';
import type { ReconcileContext } from '../../client/controller.ts';
import { readBody } from '../../client/transport/bounded-body.ts';
import { type Clock, sleep } from '../../lib/clock.ts';
import { isProxy } from '../ingress/proxy-job.ts';

type Context = Pick<ReconcileContext, 'cache' | 'clock' | 'signal'>;

export interface Question {
  hosts: readonly string[];
  thumbprint: string;
  /** Where the proxies listen. */
  port: number;
}

const patienceMs = 20_000;
const pauseMs = 250;
const timeoutMs = 5_000;
const token = 'is-it-you';

/** What keeps them from it. A node that does not answer though others do is no reason to wait for ever. */
export async function whyNotAnswering(question: Question, context: Context): Promise<string | undefined> {
  const { clock, signal } = context;
  const endMs = clock.monotonicMs() + patienceMs;
  for (;;) {
    const addresses = readyProxies(context);
    const answers = await Promise.all(addresses.map((address) => answersAt(address, question, clock)));
    const silent = addresses.filter((_, index) => !answers[index]);
    if (addresses.length > 0 && silent.length === 0) return undefined;
    if (clock.monotonicMs() > endMs || signal.aborted) {
      if (silent.length < addresses.length) return undefined;
      return addresses.length === 0
        ? 'no proxy of the ways in is ready yet'
        : `no proxy of the ways in answers at port ${question.port} of ${addresses.slice(0, 3).join(', ')}`;
    }
    await sleep(clock, pauseMs, signal);
  }
}

function readyProxies({ cache }: Pick<Context, 'cache'>): string[] {
  return cache(Task)
    .list()
    .filter(
      (task) =>
        isProxy(task) && !task.metadata.deletionTimestamp && isConditionTrue(task.status.conditions, 'Ready'),
    )
    .flatMap(({ status }) => status.hostIP ?? []);
}

async function answersAt(
  address: string,
  { hosts, thumbprint, port }: Question,
  clock: Clock,
): Promise<boolean> {
  for (const host of hosts)
    if ((await ask({ address, host, port }, clock)) !== `${token}.${thumbprint}`) return false;
  return true;
}

/** Empty when it does not answer. */
function ask(
  { address, host, port }: { address: string; host: string; port: number },
  clock: Clock,
): Promise<string> {
  return new Promise((resolve) => {
    const path = `/.well-known/acme-challenge/${token}`;
    const asked = request({ host: address, port, path, headers: { host }, agent: false }, (answer) => {
      readBody(answer, 1_000).then(
        (body) => resolve(String(body)),
        () => resolve(''),
      );
    });
    const timer = clock.after(timeoutMs, () => asked.destroy());
    asked.once('close', () => {
      timer.cancel();
      resolve('');
    });
    asked.once('error', () => resolve('')).end();
  });
}
