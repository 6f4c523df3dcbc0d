/** Tests that a rollback without a deployer is refused as a whole, or carried to its end. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Application, ConfigMap } from '../../../api/kinds/resources.ts';
import { type CommandLine, commandLine } from '../../cli/command-line.ts';
import { list, object, settings } from './app-objects.ts';

let line: CommandLine;
beforeEach(async () => {
  line = await commandLine();
});
afterEach(() => line.stop());

const key = (name: string) => ({ namespace: 'default', name });
const phases = async (name: string) =>
  (await line.cluster.client.get(Application, key(name))).status.releases?.map(({ phase }) => phase);

// Reliability finding 7
test('a rollback of which one write would fail writes nothing, and is recorded as rejected', async () => {
  const apply = (level: string, immutable: boolean) =>
    line.gantry('apply -f - --project-name shop', {
      stdin: JSON.stringify(
        list(settings({ level }), object('v1', 'Secret', 'token', { immutable, stringData: { level } })),
      ),
    });
  await apply('1', false);
  await apply('2', true);
  expect(await line.gantry('app rollback shop')).toMatchObject({
    code: 1,
    err: expect.stringMatching(/release 1 was rejected, and changed nothing: .*secret\/token/s),
  });
  expect((await line.cluster.client.get(ConfigMap, key('settings'))).data).toEqual({ level: '2' });
  expect(await phases('shop')).toEqual(['Applied', 'Applied', 'Rejected']);
  expect((await apply('2', true)).code).toBe(0);
});

// Reliability finding 7
test('a rollback that its template refuses leaves the settings alone, and is recorded as rejected', async () => {
  await line.gantry('app create store --template object-store --no-wait');
  expect(await line.gantry('app sync store --set servers=5 --no-wait')).toMatchObject({ code: 0 });
  const { items } = await line.cluster.client.list(ConfigMap);
  expect((await line.gantry('app rollback store --no-wait')).err).toContain(
    'was rejected, and changed nothing',
  );
  expect((await line.cluster.client.list(ConfigMap)).items).toEqual(items);
  expect(await phases('store')).toEqual(['Applied', 'Applied', 'Rejected']);
});
