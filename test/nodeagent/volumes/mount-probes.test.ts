import { expect, it } from 'vitest';
import { problemOfProbe } from '../../../nodeagent/volumes/mount-probes.ts';

const statfs = "stat: cannot read file system information for '/data'";
const listing = "ls: reading directory '/data'";

it.each([
  ['fuse.s3fs', statfs, 'Transport endpoint is not connected', 'broken'],
  ['fuse.s3fs', listing, 'Software caused connection abort', 'broken'],
  ['nfs4', statfs, 'Stale file handle', 'broken'],
  ['fuse.ceph-fuse', listing, 'Cannot send after transport endpoint shutdown', 'broken'],
  ['ceph', statfs, 'Permission denied', 'broken'],
  ['ceph', listing, 'Input/output error', 'broken'],
  ['ceph', statfs, 'Connection timed out', 'unavailable'],
  ['nfs4', listing, 'Input/output error', 'unavailable'],
  ['fuse.rclone', statfs, 'Input/output error', 'unavailable'],
  ['fuse.juicefs', statfs, 'Connection timed out', 'unavailable'],
  ['fuse.s3fs', listing, 'Input/output error', 'working'],
  ['fuse.s3fs', listing, 'No such file or directory', 'working'],
  ['fuse.s3fs', statfs, 'Permission denied', 'working'],
  ['fuse', statfs, 'Function not implemented', 'working'],
])('a mount of type %s that reports "%s: %s" counts as %s', (type, step, message, state) => {
  expect(problemOfProbe(type, `${step}: ${message}\n`)).toEqual(
    state === 'working' ? undefined : { isBroken: state === 'broken', message },
  );
});
