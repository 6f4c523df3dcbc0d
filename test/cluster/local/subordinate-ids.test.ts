import { expect, it } from 'vitest';
import { idMaps } from '../../../cluster/local/rootless/subordinate-ids.ts';

const account = { username: 'dev', uid: 1000, gid: 100 };

it('the user becomes root, and the first range that is large enough provides the other IDs', () => {
  const subuid = '# dev:1:70000\nother:100000:65536\ndev:999:1\ndev:165536:65536\r\n';
  expect(idMaps({ ...account, subuid, subgid: '1000:300000:100000' })).toEqual({
    newuidmap: ['0', '1000', '1', '1', '165536', '65536'],
    newgidmap: ['0', '100', '1', '1', '300000', '100000'],
  });
});

it('a user without IDs gets a command whose range overlaps no other', () => {
  expect(() =>
    idMaps({ ...account, subuid: 'other:100000:65536\n', subgid: 'other:165536:65536\n' }),
  ).toThrow('sudo usermod --add-subuids 231072-296607 --add-subgids 231072-296607 dev');
});
