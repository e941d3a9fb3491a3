import { expect, test } from 'vitest';
import { WithheldData } from './withheldData.ts';

/** An agent's view of one data directory with epoch 7. */
function open(disk: { text: string | null }): WithheldData {
  const withheld = new WithheldData({
    file: {
      read: () => disk.text,
      write: (text) => Object.assign(disk, { text }),
      remove: () => Object.assign(disk, { text: null }),
    },
    epoch: () => 7,
    beforeServing: async () => {},
    changed: () => {},
  });
  withheld.open();
  return withheld;
}

test('the mark outlasts the agent, until the control plane lets the same directory serve', async () => {
  const disk = { text: null };
  await open(disk).run({ kind: 'withholdData', epoch: 7, code: 'Outdated', message: 'old' });
  expect(await open(disk).run({ kind: 'serveData', epoch: 6 })).toMatchObject({ kind: 'refused' });
  expect(open(disk).mark).toEqual({ code: 'Outdated', message: 'old' });
  await open(disk).run({ kind: 'serveData', epoch: 7 });
  expect(open(disk).mark).toBeNull();
});

test('a late command marks no later directory', async () => {
  const disk = { text: null };
  await open(disk).run({ kind: 'withholdData', epoch: 6, code: 'Superseded', message: 'left out' });
  expect(open(disk).mark).toBeNull();
});

test('the mark of Belay 0.8.0 still holds, and no weaker one replaces it', () => {
  const disk = { text: 'it is superseded' };
  open(disk).withhold({ code: 'Outdated', message: 'old' });
  expect(open(disk).mark).toEqual({ code: 'Superseded', message: 'it is superseded' });
});
