/** Tests which addresses Gantry may connect to on behalf of users. These tests open no connections. */
import { describe, expect, it } from 'vitest';
import { AddressGuard, addressRanges } from '../../lib/address-guard.ts';

describe('an address guard', () => {
  const guard = new AddressGuard({ own: () => ['10.0.0.7', 'fd12::7'] });

  it.each([
    '127.0.0.1',
    '127.9.9.9',
    '0.0.0.0',
    '169.254.169.254',
    '100.100.100.200',
    '224.0.0.1',
    '255.255.255.255',
    '::1',
    '::',
    'fe80::1',
    'fe80::1%eth0',
    'fd00:ec2::254',
    'ff02::1',
    '::ffff:127.0.0.1',
    '::ffff:7f00:1',
    '::ffff:169.254.169.254',
    '64:ff9b::a9fe:a9fe',
    '::127.0.0.1',
    '::ffff:0:7f00:1',
    '64:ff9b:1::a9fe:a9fe',
    '2002:a9fe:a9fe::1',
    '2001:0:7f00:1::1',
    'fd00:ec2::23',
    'fd20:ce::254',
    'fd00:c1::a9fe:a9fe',
    '10.0.0.7',
    '::ffff:10.0.0.7',
    'fd12::7',
    'fd12:0:0::7',
  ])('blocks requests to %s', (address) => {
    expect(guard.problemOf(address)).toBeDefined();
  });

  it.each(['10.0.0.8', '192.168.1.1', '93.184.216.34', '2606:2800:220::1', '2001:db8::1', '::ffff:10.0.0.8'])(
    'allows requests to %s',
    (address) => {
      expect(guard.problemOf(address)).toBeUndefined();
    },
  );

  it('blocks an address however it is written in a URL', () => {
    for (const url of ['http://2130706433/', 'http://0x7f.1/', 'http://[::1]/', 'http://[::ffff:127.0.0.1]/'])
      expect(() => guard.check(new URL(url).hostname), url).toThrow('destination not allowed');
  });

  it('lets an administrator allow specific ranges', () => {
    const open = new AddressGuard({
      allowed: addressRanges('127.0.0.0/8, ::1,10.0.0.0/24'),
      own: () => ['10.0.0.7'],
    });
    expect(
      ['127.0.0.1', '::1', '10.0.0.7', '169.254.169.254'].filter((each) => open.problemOf(each)),
    ).toEqual(['169.254.169.254']);
    expect(() => addressRanges('127.0.0.0/33')).toThrow('is not a valid CIDR or IP address');
    expect(() => addressRanges('localhost')).toThrow('is not a valid CIDR or IP address');
  });

  const asked = (addresses: string[], options: object) => {
    const lookup = async () =>
      addresses.map((address) => ({ address, family: address.includes(':') ? 6 : 4 }));
    const named = new AddressGuard({ lookup });
    return new Promise((resolve) => {
      named.lookup('name.example', options, (error, found) => resolve(error ? error.message : found));
    });
  };

  it('checks addresses after DNS resolution and returns only those that are allowed', async () => {
    expect(await asked(['169.254.169.254'], {})).toContain('destination not allowed: 169.254.169.254');
    expect(await asked(['::1', '127.0.0.1', '10.0.0.8'], {})).toBe('10.0.0.8');
    expect(await asked(['10.0.0.8', '::1', 'fd12::8'], { all: true })).toEqual([
      { address: '10.0.0.8', family: 4 },
      { address: 'fd12::8', family: 6 },
    ]);
  });
});
