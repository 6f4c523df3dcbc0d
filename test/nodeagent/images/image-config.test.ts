import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { commandLine, groupsOf, userOf } from '../../../nodeagent/images/image-config.ts';
import { container } from '../../kit/nodeagent-objects.ts';

const image = { Entrypoint: ['/entry'], Cmd: ['default'] };

describe('commandLine', () => {
  it.each([
    ['nothing said', {}, ['/entry', 'default']],
    ['args', { args: ['a'] }, ['/entry', 'a']],
    ['command', { command: ['c'] }, ['c']],
    ['both', { command: ['c'], args: ['a'] }, ['c', 'a']],
  ])('with %s combines entrypoint and arguments as Kubernetes does', (_case, words, expected) => {
    const { command: _default, ...rest } = container();
    expect(commandLine({ ...rest, ...words }, image)).toEqual(expected);
  });
});

describe('userOf', () => {
  function imageRoot(): string {
    const rootfs = mkdtempSync(join(tmpdir(), 'gantry-users-'));
    onTestFinished(() => rmSync(rootfs, { recursive: true }));
    mkdirSync(join(rootfs, 'etc'));
    return rootfs;
  }

  it('defaults to root', () => {
    expect(userOf({}, {}, undefined)).toEqual({ uid: 0, gid: 0 });
  });

  it("uses the image's numeric user unless the task sets runAsUser", () => {
    expect(userOf({}, { User: '7:8' }, undefined)).toEqual({ uid: 7, gid: 8 });
    expect(userOf({ runAsUser: 9 }, { User: '7:8' }, undefined)).toEqual({ uid: 9, gid: 0 });
  });

  it("looks up the user and its groups in the image's /etc/passwd and /etc/group", () => {
    const rootfs = imageRoot();
    writeFileSync(join(rootfs, 'etc/passwd'), 'root:x:0:0::/:\ndb:x:70:71::/:\n');
    writeFileSync(join(rootfs, 'etc/group'), 'root:x:0:\ndb:x:71:\ncerts:x:80:web,db\nweb:x:90:web\n');
    const db = { uid: 70, gid: 71 };
    expect(userOf({}, { User: 'db' }, rootfs)).toEqual(db);
    expect(userOf({ runAsUser: 70 }, { User: 'root' }, rootfs)).toEqual(db);
    expect(groupsOf(db, rootfs)).toEqual([80]);
  });

  it('resolves symbolic links within the image root', () => {
    const rootfs = imageRoot();
    mkdirSync(join(rootfs, 'usr/share'), { recursive: true });
    writeFileSync(join(rootfs, 'usr/share/accounts'), 'db:x:70:71::/:\n');
    symlinkSync('/usr/link', join(rootfs, 'etc/passwd'));
    symlinkSync('../../../usr/share/accounts', join(rootfs, 'usr/link'));
    expect(userOf({}, { User: 'db' }, rootfs)).toEqual({ uid: 70, gid: 71 });
  });

  it.each<[string, (passwd: string) => void]>([
    ['a file of the node', (passwd) => symlinkSync('/etc/passwd', passwd)],
    ['a named pipe without a writer', (passwd) => execFileSync('mkfifo', [passwd])],
    ['a link to itself', (passwd) => symlinkSync('passwd', passwd)],
    [
      'behind links with hundreds of names',
      (passwd) => {
        writeFileSync(`${passwd}-real`, 'root:x:0:0');
        symlinkSync(`${'./'.repeat(600)}passwd-real`, passwd);
      },
    ],
    ['larger than any list of users', (passwd) => writeFileSync(passwd, `${'\n'.repeat(2 ** 21)}root:x:0:0`)],
  ])('resolves no user name if /etc/passwd is %s', (_what, make) => {
    const rootfs = imageRoot();
    make(join(rootfs, 'etc/passwd'));
    expect(userOf({}, { User: 'root' }, rootfs)).toBeUndefined();
  });

  it('returns undefined for an unknown user name', () => {
    expect(userOf({}, { User: 'ghost' }, '/nonexistent')).toBeUndefined();
  });
});
