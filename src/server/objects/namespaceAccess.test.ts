import { expect, test } from 'vitest';
import type { ObjectKey } from '../../engine/store.ts';
import { authorizeDocument, inheritedSpec } from './namespaceAccess.ts';

test.each([
  ['shop', { setParameter: { maxBSONDepth: 250 } }],
  ['bank', undefined],
])('a clone in the namespace shop of a source in %s may have the options %j', (sourceNamespace, expected) => {
  const additionalMongodConfig = { setParameter: { maxBSONDepth: 250 }, auditLog: { path: '/audit' } };
  const get = ({ kind, namespace }: ObjectKey): unknown => {
    if (namespace !== sourceNamespace) return null;
    return kind === 'Backup'
      ? { status: { source: { name: 'orders' } } }
      : { spec: { version: '8.0.23', additionalMongodConfig } };
  };
  const clone = { version: '8.0.23', dataSource: { backup: 'b', namespace: sourceNamespace } };
  expect(inheritedSpec({ informer: { get } } as never, 'shop', clone)?.['additionalMongodConfig']).toEqual(
    expected,
  );
});

test("only a role for the whole installation moves a member's data to a directory of its host", () => {
  const spec = { type: 'MoveData', member: 'orders-0', directory: '/srv' };
  const document = { kind: 'Operation', metadata: { namespace: 'shop' }, spec };
  const by = { name: 'team', role: 'operator' } as const;
  const team = { ...by, grants: { shop: 'operator' } } as const;
  expect(() => authorizeDocument({ by: team, dryRun: false }, document, null)).toThrow('spec.directory');
  expect(() => authorizeDocument({ by, dryRun: false }, document, null)).not.toThrow();
});
