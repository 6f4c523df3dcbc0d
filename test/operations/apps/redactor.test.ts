import { expect, test } from 'vitest';
import { Redactor } from '../../../operations/apps/render/redactor.ts';

const redacted = (file: string, message: string) => new Redactor().addFile(file).message(message);

test.each([
  ['a comment follows', 'password: horse # since May', 'horse'],
  ['it is short', 'pin: ab', 'ab'],
  ['it is a number', 'pin: 84736251', '84736251'],
  ['Go prints the number', 'db: {pin: 8473625112}', '8.473625112e+09'],
  ['it starts like an alias', 'password: *horse', 'horse'],
  ['it starts like a tag', 'password: !horse', 'horse'],
  ['a comma cuts it', 'db: {password: correct,horse}', 'horse'],
  ['it is in base64', 'password: abc', btoa('abc')],
  ['it is in base64 after other text', 'password: correct-horse', btoa('admin:correct-horse')],
  ['the file has it in base64', `data: {password: ${btoa('horse')}}`, 'horse'],
  ['it is hashed', 'password: horse', 'fd62862b6dc213bee77c2badd6311528253c6cb3107e03c16051aa15584eca1c'],
  ['it is cut', 'password: correcthorsebattery', 'correcth'],
  ['it is in upper case', 'password: correct_horse', 'CORRECT_HORSE'],
  ['it is part of a name', 'password: horse', 'apphorse-db'],
  ['it is a phrase', 'PASSWORD="to be or not"', 'to be or not'],
  ['it has punctuation', "PASSWORD='a/b:c=d'", 'a/b:c=d'],
  ['it is the whole file', 'correct=horse\n', 'correct=horse'],
  ['it is in a comment', '# was: horse\npassword: x', 'horse'],
])('a value is hidden if %s', (_case, file, shown) => {
  expect(redacted(file, `Invalid value: "${shown}"`)).toMatch(/^Invalid value: "(\[redacted\] ?)+"$/);
});

test.each([
  'the output of helm:15:1: secret/s2: unknown field "password"',
  'db.yaml:6:3: secret/db: stringData.pin: must be a string',
  'template: shop/templates/web.yaml:12:20: executing "shop/templates/web.yaml" at <.Values.image.tag>: nil pointer evaluating interface {}.tag',
  'spec.template.spec.containers[0].env[1].valueFrom.secretKeyRef.name: must be no more than 63 characters',
  'error converting YAML to JSON: yaml: line 15: did not find expected key',
  'compose.yaml:3: the variable API_TOKEN is not set',
])('positions, fields and prose stay: %s', (message) => {
  const file = `# Do not share the file.
apiVersion: v1
kind: Secret
metadata: {name: db}
stringData: {password: my-password-1, pin: 15, user: db}`;
  expect(redacted(file, `${message}\n   15 | anything: else\n      | ^`)).toBe(message);
});

test('the output of a build loses only what resembles a secret', () => {
  const redactor = new Redactor().addFile('TOKEN=np_x81\nPIN=42\n');
  expect(redactor.programOutput(`api | STEP 2/5: sha256:9f86d0 ?t=np_x81&x 42 ${btoa('np_x81')}`)).toBe(
    'api | STEP 2/5: sha256:9f86d0 ?t=[redacted] [redacted] [redacted]',
  );
});
