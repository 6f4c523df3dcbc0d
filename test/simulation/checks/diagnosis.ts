/** Scores `gantry why`: breaks one thing behind a chain of services, and asks at the front of the chain. */
import type { Diagnosis } from '../../../operations/why/diagnosis.ts';
import { delay, delayBetween, kernel } from '../kernel/kernel.ts';
import { trace, Violation } from '../kernel/trace.ts';
import type { breakages } from '../scenario/generate.ts';
import type { Users } from '../scenario/users.ts';
import type { World } from '../world/world.ts';
import { workloads } from './truth.ts';

const user = 'green';
const restart = 'gantry rollout restart deploy/middle';

/** The commands of each breakage, and what the diagnosis must say. */
const cases: Record<(typeof breakages)[number], { commands: string[]; cause: RegExp }> = {
  scale: { commands: ['gantry scale job/back --replicas 0'], cause: /back.* (zero|0)/ },
  image: { commands: ['gantry set image job/back main=app:missing'], cause: /app:missing/ },
  release: { commands: ['gantry set image deploy/middle main=app:crash'], cause: /undo deployment\/middle/ },
  secret: {
    commands: ['gantry patch secret/login -p {"stringData":{"PASSWORD":"wrong-password"}}', restart],
    cause: /secret\W+login/i,
  },
  config: {
    commands: ['gantry patch configmap/options -p {"data":{"MODE":"wrong"}}', restart],
    cause: /configmap\W+options/i,
  },
  policy: { commands: ['apply policy app=back'], cause: /policy\W+deny/i },
  selector: {
    commands: ['gantry patch service/back -p {"spec":{"selector":{"app":"bakc"}}}'],
    cause: /bakc/,
  },
  service: { commands: ['gantry delete service/back'], cause: /service\W+back/i },
  node: { commands: [], cause: /node\W+(n\d|extra)/i },
};

export async function scoreDiagnosis(world: World, users: Users, name: string): Promise<void> {
  const { commands, cause } = cases[name as keyof typeof cases];
  const serving = (app: string) =>
    workloads(world).find(({ object }) => object.metadata.name === app)?.serving[0];
  const recovers = async (): Promise<boolean> => {
    for (const deadlineMs = kernel.nowMs + 400_000; !serving('front') && kernel.nowMs < deadlineMs;)
      await delay(5000);
    return serving('front') !== undefined;
  };
  await users.run('admin', `apply tenant name=${user}`);
  // As in Kubernetes, a RoleBinding takes effect only when the API server's cache has it.
  await delay(1000);
  await users.run(user, 'apply chain');
  if (!(await recovers())) throw new Violation('convergence chain', 'a new application does not start');
  // A harmless release shortly before the breakage must not get the blame.
  await users.run(
    user,
    `gantry set image ${kernel.random.next() < 0.5 ? 'job/front' : 'deploy/middle'} main=app:2`,
  );
  await delayBetween(60_000, 120_000);
  for (const command of commands) await users.run(user, command);
  if (name === 'node') serving('back')?.host.powerOff(600_000);
  await delayBetween(60_000, 120_000);

  const { output } = await users.run(user, 'gantry why job/front -o json');
  const diagnosis: Diagnosis = JSON.parse(output.replace(/^warning: .*\n/gm, ''));
  const advice = diagnosis.remedies.map(({ command }) => command);
  const answer = [diagnosis.cause, ...advice].join('; ');
  if (!cause.test(answer)) throw new Violation(`why ${name}`, `the diagnosis misses the cause: ${answer}`);
  trace.count('why named the cause');
  const undo = advice.find((command) => / undo /.test(command));
  if (!undo) return;
  for (const command of undo.split(' && ')) await users.run(user, command);
  if (!(await recovers())) throw new Violation(`why advice ${name}`, `"${undo}" does not help`);
  trace.count('why advised an undo that helped');
}
