/** Processes that tenants share read compressed and nested input through lib/bounded-reader.ts (R14). */
import { expect, it } from 'vitest';
import { sourceFiles, textOf } from './source-tree.ts';

const isShared = (file: string): boolean => !/^(cli|cluster|operations|dashboard\/web)\//.test(file);
const isBounded = (file: string): boolean => textOf(file).includes('new InputBudget(');

it('only the bounded reader decompresses, except in the tasks of users', () => {
  const decompressor =
    /import (\w+|\* as|\{[^}]*(inflate|unzip|decompress))[^;]*'(node:)?zlib'|import\('(node:)?zlib'|DecompressionStream/i;
  expect(sourceFiles.filter((file) => decompressor.test(textOf(file))).sort()).toEqual([
    'lib/bounded-decompression.ts',
    'nodeagent/fetch/download.ts',
    'operations/build/cluster/serve-build.ts',
  ]);
});

it("shared processes parse only administrators' YAML files without a budget", () => {
  const parser =
    /\b(yaml|default)\.parse|import \{[^}]*\bparse[^}]*\} from 'yaml'|\b(parseManifests|fromYaml)\(/;
  const files = sourceFiles.filter((file) => isShared(file) && parser.test(textOf(file)) && !isBounded(file));
  expect(files.filter((file) => !file.startsWith('client/access/')).sort()).toEqual([
    'api/server/access/audit-policy.ts',
    'api/server/access/issuers/issuer-config.ts',
    'dashboard/server/client-secrets.ts',
    'nodeagent/cpus-and-devices/cdi-spec.ts',
    'nodeagent/images/registry/registries.ts',
    'scheduler/profile-choice.ts',
  ]);
});

it("shared processes parse only the API server's own response bodies without a budget", () => {
  const parser = /JSON\.parse\((String\()?(request\.)?body\b/;
  const files = sourceFiles.filter((file) => isShared(file) && parser.test(textOf(file)) && !isBounded(file));
  expect(files.sort()).toEqual([
    'api/server/images/registry-protocol.ts',
    'api/server/responses/protobuf-form.ts',
    'api/server/verbs/transaction.ts',
    'client/http-client.ts',
    'dashboard/server/live/collection.ts',
  ]);
});
