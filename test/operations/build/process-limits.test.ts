import { expect, it } from 'vitest';
import { limitFlags } from '../../../operations/build/process-limits.ts';

const limits = (processes: string, files: string): string =>
  `Max processes             100     ${processes}     processes\nMax open files            1024    ${files}    files\n`;

it('RUN instructions get only the hard limits that are below those of buildah', () => {
  expect(limitFlags(limits('unlimited', '4096'))).toEqual(['--ulimit=nofile=4096:4096']);
  expect(limitFlags(limits('95000', '1048576'))).toEqual(['--ulimit=nproc=95000:95000']);
});
