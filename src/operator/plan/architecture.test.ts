import { expect, test } from 'vitest';
import { database, object, resourceOf } from '../../../test/support/operator.ts';
import { type Loose, mapAt } from '../../model/schema/paths.ts';
import { ARCHITECTURE_ANNOTATION, architectureOf } from './architecture.ts';
import type { Goal } from './automationConfig.ts';
import {
  buildFor,
  buildsInUse,
  imageRefusal,
  runningVersions,
  substituteRisks,
  withPublishedVersion,
} from './binaries.ts';
import { checkResult } from './imageCheck.ts';
import { merge } from './merge.ts';
import type { KubeObject } from './objects.ts';
import { databaseContainer, statefulSetOf } from './statefulSet.ts';

const annotated = (value: string, ...more: readonly Loose[]): KubeObject =>
  merge(resourceOf(), { metadata: { annotations: { [ARCHITECTURE_ANNOTATION]: value } } }, ...more);
const goalOf = (running: readonly string[], target: string, unreported = false): Goal =>
  ({ belay: { binaries: { running, target, unreported } } }) as never;

function templateOf(image: string, isStatic: boolean, spec: Loose = {}): Loose {
  const db = database(spec);
  const agent = { isBelay: true, projectId: 'p', baseUrl: '', caConfigMap: undefined, isStatic };
  return mapAt(
    statefulSetOf(db, db.groups[0]!, { image, imagePullSecrets: [], template: {} }, agent).spec,
    'template',
  );
}

test.each([
  [annotated('static'), undefined, true, 'static', []],
  [annotated('non-static'), 'static', true, 'non-static', []],
  [resourceOf(), 'static', true, 'static', []],
  [annotated('fixed'), undefined, true, 'non-static', [/must be static or non-static/]],
  [annotated('static'), undefined, false, 'non-static', [/has no effect with Ops Manager/]],
] as const)(
  'B2.15 the architecture follows the annotation, the default and the server: %#',
  (resource, fallback, isBelay, mode, warnings) =>
    expect(architectureOf(resource, fallback, isBelay)).toEqual({
      status: { mode },
      warnings: warnings.map((one) => expect.stringMatching(one)),
    }),
);

test('an annotation that an earlier release ignored takes effect with the next change, and a new one at once', () => {
  const deployed = (architecture?: Loose): Loose => ({ status: { projectId: 'p', architecture } });
  const { status, warnings } = architectureOf(annotated('static', deployed()), undefined, true);
  expect([status.mode, warnings]).toEqual(['non-static', [expect.stringContaining('is not in effect')]]);
  const modeWith = (recorded: Loose, spec: Loose): string =>
    architectureOf(annotated('static', deployed(recorded), { spec }), undefined, true).status.mode;
  expect([{}, { suspend: true }, { members: 5 }].map((spec) => modeWith(status, spec))).toEqual([
    'non-static',
    'non-static',
    'static',
  ]);
  expect(modeWith({ mode: 'non-static' }, {})).toBe('static');
});

test('a template cannot let a static pod download', () => {
  const env = [{ name: 'BELAY_INSTALL_SOURCES', value: 'vendor' }];
  const podSpec = { podTemplate: { spec: { containers: [{ name: 'mongodb-enterprise-database', env }] } } };
  expect(databaseContainer(templateOf('a', true, { podSpec }))['env']).toContainEqual({
    ...env[0],
    value: 'none',
  });
});

test.each([
  ['8.0.23-ent', [], '8.0.23'],
  ['8.0.32', [], '8.0.32'],
  ['8.0.32', ['8.0.32-14'], '8.0.32-14'],
  ['8.0.32-13', [], undefined],
  ['8.0.2', [], undefined],
  ['8.0', ['8.0.23'], '8.0.23'],
])('%s with %j in use runs as %s', (version, inUse, build) =>
  expect(buildFor(version, ['7.0.34', '8.0.23', '8.0.32', '8.0.32-14'], inUse)).toBe(build),
);

test('an image must also have the version of a member that does not report', () => {
  const inUse = buildsInUse(goalOf([], '8.0.23', true));
  expect(imageRefusal('new', ['8.0.32'], '8.0.32', inUse)?.message).toContain('both 8.0.23 and 8.0.32');
  expect(imageRefusal('new', ['8.0.23', '8.0.32'], '8.0.32', inUse)).toBeUndefined();
});

test.each([
  ['old', 'new', '8.0.23'],
  ['new', 'new', '8.0.32'],
  [undefined, 'new', '8.0.23'],
  ['old', undefined, '8.0.23'],
  [undefined, undefined, '8.0.32'],
])('with pods of the static image %s and a template of %s, %s is published', (has, wants, version) => {
  const pod = object('Pod', 'db-0', { metadata: templateOf(has ?? 'any', has !== undefined)['metadata'] });
  const templates = new Map(wants === undefined ? [] : [['db', templateOf(wants, true)]]);
  const observed = {
    config: { processes: [{ version: '8.0.23' }] },
    goal: goalOf(['8.0.23'], '8.0.23'),
    pods: [pod],
  };
  const published = withPublishedVersion(
    database({ version: '8.0.32' }),
    wants && '8.0.32',
    templates,
    observed,
  );
  expect(published.database.spec.version).toBe(version);
});

test.each([
  ['8.0.23-ent', '8.0.23', undefined, 0],
  ['8.0.5', '8.0.23', ['8.0.23'], 1],
  ['8.0.32', '8.0.32', ['8.0.23'], 0],
])('8.0.23 runs for spec.version %s and the target %s', (version, target, running, risks) => {
  const goal = goalOf(['8.0.23'], target);
  expect(runningVersions(database({ version }), goal)).toEqual(running);
  expect(substituteRisks(database({ version }), { config: { processes: [{ version }] }, goal })).toHaveLength(
    risks,
  );
});

test('a check pod that cannot run its script is a failure, and not an empty image', () => {
  const terminated = { exitCode: 128, reason: 'StartError', message: 'no sh' };
  const pod = object('Pod', 'db-image-check', {
    status: { containerStatuses: [{ name: 'image-check', state: { terminated } }] },
  });
  expect(checkResult(pod, 'a')).toMatchObject({
    reason: 'ImageCheckFailed',
    message: expect.stringContaining('no sh'),
  });
});
