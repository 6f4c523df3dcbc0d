/** Tests the password formats of basic authentication, and how namespaces share the time for hashing. */
import { expect, it } from 'vitest';
import { passwordsIn } from '../../../../../../controllers/networking/ingress/annotations/htpasswd.ts';
import { PasswordChecker } from '../../../../../../controllers/networking/ingress/proxy/auth/password-checker.ts';
import { matchesHash } from '../../../../../../controllers/networking/ingress/proxy/auth/password-hash.ts';
import { opaqueSecret } from '../../objects.ts';

// The hashes come from OpenSSL and libxcrypt.
it.each([
  '$apr1$ZMf0HhW9$FwgrRnKCDI/uVC2/VdF1B/',
  '$1$IzNREHC0$VCQ1Sq1t3nwVSuFgRnfSc0',
  '$5$7/522W6J5GgjCmaD$Vtt5Tod6z5uwrJDbdz4R20.QkH4Usgc8s7s2I/mO8cD',
  '$6$X1lJM/vRIazu22FI$0ucM8Kh5fUC/uKxa7PsJ.GFzsQYk1W.fW/pdWKFZftU5dXEy9hzeYErusmbinpEnUKhHOEnJl0PTJkkrvClO4.',
  '$2y$05$abcdefghijklmnopqrstuudtY5L58DJw/vZi5DBaPop8khzotnulK',
  '$2a$04$abcdefghijklmnopqrstuuhC0bPoUtF5o8bp2gaL0R3/vQ51MSUoO',
  '$6$rounds=1000$salt$pt7MKDwNhOj6rHHY9ZjgQcmcysywpMB9ctPsXfwmZLYZuqDcdJsLbJiI9ao0lz7UEyI0vKmmhTcamOVwir87g1',
  '{SHA}bGkQtTTkOUsshX+8+f+zizTHrUw=',
  '{SSHA}B2T0gAODExABntaLl3hX0BrLxWRzYWx0',
  '{PLAIN}pä:ss',
])('%s matches only its password', (hash) => {
  expect(['pä:ss', 'pä:sS', ''].map((password) => matchesHash(password, hash))).toEqual([true, false, false]);
});

it('hashes that are unknown or too slow are reported without being quoted, and the other users remain', () => {
  const slow = [`$2y$13$${'a'.repeat(53)}`, `$6$rounds=656000$salt$${'a'.repeat(86)}`];
  const auth = `# users\r\nann:{PLAIN}a\r\nbob:hunter2\ncat:${slow[0]}\ndan:${slow[1]}\n`;
  expect(passwordsIn(opaqueSecret('users', { auth }), false)).toEqual({
    users: new Map([['ann', '{PLAIN}a']]),
    problem:
      'has 3 of 4 passwords in an unsupported format; hash them with "htpasswd -B" and a cost of at most 12',
  });
});

it('a flood of wrong passwords delays another namespace by one hash, and a correct one is hashed once', async () => {
  const hashed: string[] = [];
  const checker = new PasswordChecker(async (password) => {
    hashed.push(password);
    return password === 'right';
  });
  const flood = Array.from({ length: 100 }, () => checker.check('noisy', 'wrong', 'hash'));
  const others = Array.from({ length: 3 }, () => checker.check('quiet', 'right', 'hash'));
  expect(await Promise.all(others)).toEqual(['correct', 'correct', 'correct']);
  expect(new Set(await Promise.all(flood))).toEqual(new Set(['wrong', 'busy']));
  expect([hashed.indexOf('right'), hashed.lastIndexOf('right')]).toEqual([1, 1]);
  expect(await checker.check('quiet', 'right', 'new hash')).toBe('correct');
  expect(hashed.at(-1)).toBe('right');
});
