import { expect, test } from 'vitest';
import type { ApiObject } from '../../../api/objects.ts';
import { rowsOf } from '../../features/resources/rows.ts';
import type { Terminal } from '../output.ts';
import { makePainter, memberLine, progressLines } from './progress.ts';

function screen(columns: number, rows = 24, errIsTty = true) {
  const drawn: string[] = [];
  const terminal: Terminal = {
    out: () => {},
    err: (text) => void drawn.push(text),
    outRaw: () => {},
    errRaw: (text) => void drawn.push(text),
    outIsTty: true,
    errIsTty,
    columns,
    rows,
    color: false,
  };
  return { drawn, paint: makePainter(terminal) };
}

const LONG =
  '  now        orders-0 is the only member, so restarting it causes downtime; set spec.maintenance.interruption: Allowed, or add members';

test('a long message wraps between words and keeps its end', () => {
  const { drawn, paint } = screen(60);
  paint([LONG]);
  const lines = (drawn[0] ?? '').split('\n');
  expect(lines.length).toBeGreaterThan(2);
  expect(lines.every((line) => line.length < 60)).toBe(true);
  expect(lines.map((line) => line.trim()).join(' ')).toBe(LONG.trim());
  expect(lines.slice(1).every((line) => line.startsWith('      '))).toBe(true);
  // The redraw covers all the lines that were drawn.
  paint(['x']);
  expect(drawn[1]?.startsWith(`\u001b[${lines.length}A`)).toBe(true);
});

test('long words and small terminals are handled', () => {
  const narrow = screen(12);
  narrow.paint([LONG]);
  expect(narrow.drawn).toEqual([LONG.slice(0, 11)]);
  const one = screen(40);
  one.paint([`  ${'x'.repeat(100)}`]);
  expect((one.drawn[0] ?? '').split('\n').every((line) => line.length < 40)).toBe(true);
  expect((one.drawn[0] ?? '').replace(/\s/g, '')).toBe('x'.repeat(100));
  const low = screen(40, 4);
  low.paint([LONG, LONG]);
  expect((low.drawn[0] ?? '').split('\n')).toHaveLength(2);
});

test("A13.1 a member's line names it once, and the progress omits the outcome", () => {
  expect(memberLine({ name: 'orders-1', stage: 'deployed', message: 'orders-1 is starting' }, 8)).toMatch(
    /^ {2}orders-1 .* is starting$/,
  );
  const operation = (status: object): ApiObject =>
    ({ kind: 'Operation', metadata: { name: 'o' }, spec: {}, status }) as unknown as ApiObject;
  const running = { state: 'Running', currentMember: 'orders-3', message: 'orders-3 is starting' };
  expect(progressLines(operation(running))).toEqual(['  orders-3   · is starting', '  state      Running']);
  expect(progressLines(operation({ state: 'Succeeded', message: 'done well' }))).toEqual([
    '  state   Succeeded',
  ]);
  expect(progressLines(operation({ state: 'Waiting', message: 'orders-3 copies the data' }))).toEqual([
    '  state   Waiting   orders-3 copies the data',
  ]);
});

test('a replica set stays initiated while it has no primary', () => {
  const status = { replicaSets: [{ name: 'orders', stage: 'ready' }] };
  const object = { kind: 'MongoDB', metadata: { name: 'orders' }, status } as unknown as ApiObject;
  expect(progressLines(object)[0]).toContain('✔ initiated  ✔ users');
});

test('a finished backup shows its state, not the setup of its replica sets', () => {
  const status = { state: 'Succeeded', replicaSets: ['orders'] };
  const backup = { kind: 'Backup', metadata: { name: 'first' }, status } as unknown as ApiObject;
  expect(progressLines(backup)).toEqual(['  first   Succeeded']);
});

test('a watched replica set shows no provisioning, system users or pending upgrade', () => {
  const watched = {
    kind: 'MongoDB',
    metadata: { name: 'orders', creationTimestamp: '1970-01-01T00:00:00Z' },
    spec: { version: '8.0', watch: { secretRef: { name: 'orders-watch' } } },
    status: {
      phase: 'Ready',
      members: [{ name: 'orders-ext-0', external: true, state: 'PRIMARY', version: '8.0.23' }],
      replicaSets: [{ name: 'rs0', stage: 'ready' }],
    },
  } as unknown as ApiObject;
  expect(progressLines(watched)).toEqual(['  orders-ext-0   PRIMARY    lag –']);
  expect(rowsOf('MongoDB', [watched], false, false, 0).rows[0]).toContain('8.0.23');
});

test('a wait prints the block once, and the remedies', () => {
  const message = 'orders-0 cannot start';
  const status = {
    phase: 'Reconciling',
    message,
    now: message,
    members: [{ name: 'orders-0', external: true, state: 'DOWN', message }],
    blocks: [{ members: ['orders-0'], message }],
    remedies: [{ description: 'read its log', command: 'belay logs orders orders-0' }],
  };
  expect(progressLines({ kind: 'MongoDB', metadata: { name: 'orders' }, status } as never)).toEqual([
    '  orders-0   DOWN',
    '  Blocked    orders-0 cannot start',
    '  fix        read its log:   belay logs orders orders-0',
  ]);
});

test('a log repeats a member when its state changes, but not when only its lag does', () => {
  const { drawn, paint } = screen(80, 24, false);
  for (const [state, lagMillis] of [
    ['SECONDARY', 0],
    ['SECONDARY', 90_000],
    ['PRIMARY', 0],
  ]) {
    const status = { phase: 'Ready', members: [{ name: 'orders-0', external: true, state, lagMillis }] };
    const database = { kind: 'MongoDB', metadata: { name: 'orders' }, spec: {}, status } as never;
    paint(progressLines(database), progressLines(database, false));
  }
  expect(drawn).toEqual(['  orders-0   SECONDARY  lag 0 s', '  orders-0   PRIMARY    lag –']);
});
