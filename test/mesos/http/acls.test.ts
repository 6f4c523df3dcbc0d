import { describe, expect, it } from 'vitest';
import { parseAcls } from '../../../mesos/http/acls.ts';
import { MesosCluster } from '../mesos-cluster.ts';

const values = (...names: string[]) => ({ values: names });
const acls = (...register_frameworks: object[]) => ({ register_frameworks });
const rule = (principals: object, roles: object) => ({ principals, roles });

describe('ACLs', () => {
  const onlyFoo = acls(rule(values('foo'), values('analytics')), rule({ type: 'NONE' }, values('analytics')));
  const onlyAnalytics = acls(rule(values('foo'), values('analytics')), rule(values('foo'), { type: 'NONE' }));

  it.each([
    ['without rules', {}, 'foo', 'analytics', true],
    ['without rules, and not permissive', { permissive: false }, 'foo', 'analytics', false],
    ['allows foo a role reserved for foo', onlyFoo, 'foo', 'analytics', true],
    ['denies bar a role reserved for foo', onlyFoo, 'bar', 'analytics', false],
    ['denies an anonymous framework a role reserved for foo', onlyFoo, undefined, 'analytics', false],
    ['allows bar a role that is not reserved', onlyFoo, 'bar', 'ads', true],
    ['denies foo a second role if foo is limited to one', onlyAnalytics, 'foo', 'ads', false],
    ['allows bar any role if only foo is limited', onlyAnalytics, 'bar', 'ads', true],
    [
      'allows any principal under an ANY rule',
      acls(rule({ type: 'ANY' }, { type: 'ANY' })),
      'foo',
      'ads',
      true,
    ],
  ])('%s', (_case, given, principal, role, expected) => {
    expect(parseAcls(JSON.stringify(given))(principal, role)).toBe(expected);
  });

  it.each([
    ['register_frameworks', /--acls: .*JSON/],
    ['[]', /expected a JSON object/],
    ['{"run_tasks": []}', /run_tasks: unsupported field/],
    ['{"permissive": "no"}', /permissive: must be true or false/],
    ['{"register_frameworks": {}}', /register_frameworks: must be a list/],
    ['{"register_frameworks": [{"principals": "foo"}]}', /register_frameworks\[0\]\.principals: must be/],
    [JSON.stringify(acls(rule({ type: 'ANY' }, values()), { principals: { type: 'ANY' } })), /\[1\]\.roles/],
  ])('report what is invalid in %s', (text, message) => {
    expect(() => parseAcls(text)).toThrow(message);
  });

  it('keep a framework out of a role that its principal may not use', async () => {
    const mesos = await MesosCluster.start();
    await mesos.kill(mesos.master);
    const mayUseRole = parseAcls(JSON.stringify(onlyFoo));
    await mesos.addMaster(mesos.cluster.client, { mayUseRole });
    const mine = await mesos.scheduler({ principal: 'foo', role: 'analytics' });
    expect(mine.id).not.toBe('');
    const other = await mesos.scheduler({ principal: 'bar', role: 'analytics' });
    expect(other.events[0]).toMatchObject({
      type: 'ERROR',
      error: { message: "Not authorized to use roles 'analytics'" },
    });
    await mesos.stop();
  });
});
