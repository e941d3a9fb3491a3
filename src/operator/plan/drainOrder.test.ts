import { expect, test } from 'vitest';
import { object } from '../../../test/support/operator.ts';
import type { Loose } from '../../model/schema/paths.ts';
import { controlPlaneRefusal } from './drainOrder.ts';
import { OWNER_LABEL } from './objects.ts';
import { CONTAINER } from './statefulSet.ts';

const ready = (status: string): Loose => ({ status: { conditions: [{ type: 'Ready', status }] } });
const onNode = { status: { hostIP: '10.0.0.1' } };
const server = (...more: readonly Loose[]) => object('Pod', 'belay-server-0', onNode, ready('True'), ...more);
const state = (name: string): Loose => ({
  status: { containerStatuses: [{ name: CONTAINER, state: { [name]: {} } }] },
});
const member = (...more: readonly Loose[]) =>
  object('Pod', 'db-1', onNode, { metadata: { labels: { [OWNER_LABEL]: 'db' } } }, ...more);

test('the control plane stays while a member runs on its node', () => {
  expect(controlPlaneRefusal(server(), [member(state('running'))])).toMatch(
    /shop\/db-1.*kubectl -n shop delete pod belay-server-0$/,
  );
});

test.each([
  ['runs elsewhere', server(), member(state('running'), { status: { hostIP: '10.0.0.2' } })],
  [
    'is terminating',
    server(),
    member(state('running'), { metadata: { deletionTimestamp: '2026-01-02T00:00:00Z' } }),
  ],
  ['needs no grant', server(), member(state('waiting'))],
  ['waits for a control plane that is not ready', server(ready('False')), member(state('running'))],
])('the control plane may leave if the member %s', (_, pod, other) => {
  expect(controlPlaneRefusal(pod, [other])).toBeUndefined();
});
