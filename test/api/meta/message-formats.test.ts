import { expect, it } from 'vitest';
import {
  aboutHost,
  aboutVolume,
  exceededQuota,
  notRenewed,
  starvedProbe,
} from '../../../api/meta/message-formats.ts';

it('the formats match what released components write', () => {
  expect([
    exceededQuota,
    notRenewed,
    aboutVolume('data'),
    aboutHost('a.test'),
    aboutHost(''),
    starvedProbe(1),
  ]).toEqual([
    'exceeded quota: ',
    'not renewed: ',
    'volume data ',
    'host a.test: ',
    'the catch-all host (rules without a host): ',
    'timed out after 1 s while the container waited for CPU',
  ]);
});
