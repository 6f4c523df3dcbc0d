import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { silentLogger } from '../../../../lib/logger.ts';
import { preloadImages } from '../../../../nodeagent/images/archives/preload.ts';

it("a dangling link to an archive logs a warning and does not block the agent's start", async () => {
  const directory = mkdtempSync(join(tmpdir(), 'gantry-preload-'));
  const [images, archives] = [join(directory, 'images'), join(directory, 'archives')];
  mkdirSync(archives);
  symlinkSync('/nowhere/app.tar', join(archives, 'app.tar'));
  const warn = vi.fn();
  try {
    await preloadImages(images, archives, { ...silentLogger, warn });
    expect(warn.mock.calls).toMatchObject([[{ archive: join(archives, 'app.tar') }, expect.any(String)]]);
  } finally {
    rmSync(directory, { recursive: true });
  }
});
