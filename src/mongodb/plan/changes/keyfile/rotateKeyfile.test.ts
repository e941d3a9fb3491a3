import { expect, test } from 'vitest';
import { desired } from '../../../../../test/support/plan/fixtures.ts';
import { Play } from '../../../../../test/support/plan/play.ts';
import { configFingerprint } from '../../core/configInputs.ts';
import { ADOPTION_KEYFILE, keysIn } from '../../core/keyIds.ts';
import type { OperationRequest } from '../../core/operations/types.ts';
import { operationRefusal } from '../../operations.ts';
import { preview } from '../../preview/preview.ts';
import { adoptRunningConfigs, markRestored } from '../../repair/restoredState.ts';
import { releaseImportedKey, usesImportedKey } from './keyfile.ts';

const REQUEST: OperationRequest = {
  uid: 'new',
  name: 'orders-rotate-keyfile',
  spec: { type: 'RotateKeyfile', mongodbResourceRef: { name: 'orders' } },
  createdAt: 0,
  cancelRequested: false,
};

class Rotation extends Play {
  override requests = [REQUEST];

  get keys(): readonly string[] {
    return this.state.members.map((m) => keysIn(m.activated?.configHash ?? '').join());
  }

  /** Any two members share a key at all times. */
  override pass(): string {
    const line = super.pass();
    const lists = this.keys.map((keys) => keys.split(','));
    for (const a of lists) for (const b of lists) expect(a.some((key) => b.includes(key))).toBe(true);
    return line;
  }

  until(keys: string): void {
    for (let i = 0; i < 60 && !this.keys.includes(keys); i++) this.pass();
    expect(this.keys).toContain(keys);
  }

  refusal(): string | null {
    const { desired, state, now } = this;
    return operationRefusal({ observed: this.reading(), desired, state, now }, REQUEST);
  }
}

test('the fingerprint of a database that was never rotated names no keys', () => {
  expect(configFingerprint(desired())).not.toContain('keys');
});

test('a rotation restarts each member twice, as its plan shows', () => {
  const set = new Rotation(desired());
  const planned = preview(set.reading(), set.desired, set.state, set.now);
  expect(planned.converges).toBe(true);
  expect(planned.steps.filter(({ verb }) => verb === 'reload').map(({ reason }) => reason)).toEqual(
    Array(6).fill('KeyfileRotation'),
  );
  expect(set.toTheEnd().filter((line) => line.startsWith('reload'))).toHaveLength(6);
  expect(set.keys).toEqual(['new', 'new', 'new']);
  expect(set.state.ended).toMatchObject([{ state: 'Succeeded' }]);
});

test('the old key stays while a member is unreachable', () => {
  const set = new Rotation(desired());
  set.until('original,new');
  set.lose('db2');
  set.toTheEnd(10);
  expect(set.state.keyfile?.keys).toEqual(['original', 'new']);
  set.lose('db2', false);
  set.toTheEnd();
  expect(set.keys).toEqual(['new', 'new', 'new']);
});

test.each([
  ['original,new', 'original', 'Cancelled'],
  ['new', 'new', 'Succeeded'],
])('cancelled when a member has [%s], all end with [%s]', (reached, left, state) => {
  const set = new Rotation(desired());
  set.until(reached);
  set.requests = [{ ...REQUEST, cancelRequested: true }];
  set.toTheEnd();
  expect(set.keys).toEqual([left, left, left]);
  expect(set.state.ended).toMatchObject([{ state }]);
});

test('a rotation is refused for an only member', () => {
  expect(new Rotation(desired({}, 1)).refusal()).toContain('WouldInterrupt');
});

test('an imported key stays until it is released', () => {
  const set = new Rotation(desired());
  set.requests = [];
  set.state = { ...set.state, keyfile: ADOPTION_KEYFILE };
  set.toTheEnd();
  expect(set.keys).toEqual(Array(3).fill('imported,original'));
  expect(set.refusal()).toContain('adoption');
  set.state = releaseImportedKey(set.state);
  expect(usesImportedKey(set.state)).toBe(true);
  set.toTheEnd();
  expect(usesImportedKey(set.state)).toBe(false);
});

test('a state from before the rotation takes the key that the members report', () => {
  const set = new Rotation(desired());
  const before = markRestored(set.state, 1_000_000);
  set.toTheEnd();
  const observed = set.reading();
  const members = observed.members.map((m, i) => {
    const activated = set.state.members[i]?.activated;
    const assigned = activated && { ...activated, version: set.desired.version };
    return { ...m, facts: m.facts && assigned ? { ...m.facts, assigned } : null };
  });
  expect(adoptRunningConfigs(before, { ...observed, members }).keyfile).toEqual({ keys: ['new'] });
});
