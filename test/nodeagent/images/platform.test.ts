import { describe, expect, it } from 'vitest';
import type { PlatformManifest } from '../../../nodeagent/images/image-manifest.ts';
import { compatibleManifests, supportedPlatforms } from '../../../nodeagent/images/platform.ts';

const descriptor = { mediaType: 'm', digest: 'd', size: 1 };
const entry = (text: string): PlatformManifest => {
  if (text === '') return descriptor;
  const [os = '', architecture = '', variant] = text.split('/');
  return { ...descriptor, platform: { os, architecture, ...(variant === undefined ? {} : { variant }) } };
};
const nameOf = ({ platform }: PlatformManifest): string =>
  platform ? [platform.os, platform.architecture, platform.variant].filter(Boolean).join('/') : '';

const v2 = 'cx16 lahf_lm popcnt sse4_1 sse4_2 ssse3';
const v3 = `${v2} avx avx2 bmi1 bmi2 f16c fma abm movbe xsave`;
const machine = (name: string, flags = ''): ReturnType<typeof supportedPlatforms> =>
  supportedPlatforms(name, () => `processor\t: 0\nflags\t\t: fpu ${flags}\n`);

describe('with a multi-platform image', () => {
  const made = [
    'linux/amd64/v3',
    'linux/amd64',
    'linux/amd64/v2',
    'linux/arm64/v8',
    'linux/arm/v7',
    'unknown/unknown',
  ];

  it.each([
    ['an old amd64', machine('amd64'), 'linux/amd64'],
    ['an amd64 of level 2', machine('amd64', v2), 'linux/amd64/v2'],
    ['an amd64 of level 3', machine('amd64', v3), 'linux/amd64/v3'],
    ['an arm64', machine('arm64'), 'linux/arm64/v8'],
    ['an arm', machine('arm'), 'linux/arm/v7'],
  ])('%s picks the best variant that its CPU supports', (_case, here, best) => {
    expect(nameOf(compatibleManifests(made.map(entry), here)[0]!)).toBe(best);
  });

  it('manifests without a platform rank last', () => {
    const found = compatibleManifests(['', 'linux/amd64', 'linux/s390x'].map(entry), machine('amd64'));
    expect(found.map(nameOf)).toEqual(['linux/amd64', '']);
  });

  it('the error lists the available platforms if none matches', () => {
    const others = ['linux/s390x', 'windows/amd64', 'linux/amd64/v4', 'unknown/unknown'].map(entry);
    expect(() => compatibleManifests(others, machine('amd64', v3))).toThrow(
      /not available for linux\/\S+, only for linux\/s390x, windows\/amd64, linux\/amd64\/v4$/,
    );
  });
});
