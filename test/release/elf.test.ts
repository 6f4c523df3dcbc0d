// @module-tag ci
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, it, onTestFinished } from 'vitest';
import { eraseDebugSections } from '../../release/elf.ts';
import { linux, needs, program } from '../kit/prerequisites.ts';

it(
  'erases the debugging information of a program, and nothing else',
  needs(linux, program('readelf')),
  async () => {
    const directory = mkdtempSync(join(tmpdir(), 'gantry-test-elf-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const [copy, data] = [join(directory, 'echo'), join(directory, 'data')];
    writeFileSync(data, 'a name of a variable');
    const sections = [`--add-section=.debug_str=${data}`, `--add-section=.kept=${data}`];
    await execa('objcopy', [...sections, '/bin/echo', copy]);

    const file = readFileSync(copy);
    eraseDebugSections(file);
    writeFileSync(copy, file);

    expect(file.toString('latin1').match(/a name of a variable/g)).toHaveLength(1);
    expect((await execa('readelf', ['--string-dump=.kept', copy])).stdout).toContain('a name of a variable');
    expect((await execa(copy, ['hello'])).stdout).toBe('hello');
  },
);
