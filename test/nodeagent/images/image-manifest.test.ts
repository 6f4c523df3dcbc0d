import { expect, it } from 'vitest';
import { parseManifest } from '../../../nodeagent/images/image-manifest.ts';

it('an image with an oversized configuration is rejected', () => {
  const manifestWith = (size: number): Buffer => {
    const config = { mediaType: 'config', digest: `sha256:${'0'.repeat(64)}`, size };
    return Buffer.from(JSON.stringify({ config, layers: [] }));
  };
  expect(parseManifest(manifestWith(1000)).config.size).toBe(1000);
  expect(() => parseManifest(manifestWith(2 ** 30))).toThrow(/configuration is too large \(1073741824 bytes/);
});
