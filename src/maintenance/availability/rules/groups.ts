/** Limits the unavailable VDisks of each YDB storage group. */
import type { Millis } from '../../../base/units.ts';
import { VDISK } from '../fleet.ts';
import { type Erasure, PARITY } from '../fleetSpec.ts';
import type { Mode, Refusal } from '../types.ts';
import {
  allFreeAt,
  blockingLock,
  type CheckContext,
  faultAndLockText,
  firstLock,
  isHeldBy,
  lockedRefusal,
  namesText,
  refuse,
  withOwnLocks,
} from './context.ts';

/** An unavailable VDisk and its fail realm. */
interface Out {
  readonly vdisk: number;
  readonly realm: number;
}

/** Null if the VDisk may be locked. O(1) unless it is refused or a node has several VDisks of its group. */
export function checkVdisk(context: CheckContext, v: number): Refusal | null {
  const { fleet, mode } = context;
  const locked = lockOf(context, v);
  if (locked !== null) return locked;
  if (mode === 'force') return null;
  const g = fleet.vdiskGroup[v] as number;
  const erasure = fleet.erasures[g] as Erasure;
  if (erasure === 'none') return noParity(context, v, g);
  const own = context.taken.all(g);
  if (!fits(context, v, g, modeFor(context, g))) return tooMany(context, v, g, own);
  const before = own - context.taken.now(g);
  const spread = fleet.groupShared[g] === 0;
  return before > 0 && context.partial && mode === 'weak' && spread ? oneAtATime(context, g) : null;
}

/** Smart mode is weak until the request holds a VDisk of the group from an earlier action, then strong. */
function modeFor(context: CheckContext, g: number): Mode {
  if (context.mode !== 'smart') return context.mode;
  const before = context.taken.all(g) - context.taken.now(g);
  return before === 0 && !holds(context, g) ? 'weak' : 'strong';
}

/** The disk, its node or its PDisk is locked. */
function lockOf(context: CheckContext, v: number): Refusal | null {
  const { fleet } = context;
  if (fleet.vdiskStatus[v] !== VDISK.locked) return null;
  const ref =
    blockingLock(context, { kind: 'node', index: fleet.vdiskNode[v] as number }) ??
    blockingLock(context, { kind: 'disk', index: fleet.vdiskDisk[v] as number }) ??
    blockingLock(context, { kind: 'vdisk', index: v });
  if (ref === undefined) return null;
  return lockedRefusal(vdiskName(context, v), ref, ref.kind === 'tentative' ? 'DISALLOW' : 'DISALLOW_TEMP');
}

/** The group stays within its failure model without this VDisk. */
function fits(context: CheckContext, v: number, g: number, mode: Mode): boolean {
  const { fleet } = context;
  if (fleet.groupShared[g] === 1) return within(fleet.erasures[g] as Erasure, mode, outsOf(context, v, g));
  const itself = fleet.vdiskStatus[v] === VDISK.ok ? 0 : 1;
  const out = (fleet.groupLocked[g] as number) + (fleet.groupDown[g] as number) - itself + 1;
  if (mode === 'strong') return out <= 1;
  if (fleet.erasures[g] !== 'mirror-3-dc') return out <= PARITY[fleet.erasures[g] as Erasure];
  return out <= 2 || realmsFit(realmCounts(context, v, g, 1 - itself));
}

function realmCounts(context: CheckContext, v: number, g: number, more: number): readonly number[] {
  const { fleet } = context;
  const counts: number[] = [];
  for (let r = 0; r < fleet.realms; r++) {
    const plus = r === fleet.vdiskRealm[v] ? more : 0;
    counts.push((fleet.realmOut[g * fleet.realms + r] as number) + plus);
  }
  return counts;
}

/** mirror-3-dc, weak: all of one data centre and one of another. */
function realmsFit(counts: readonly number[]): boolean {
  const bad = counts.filter((c) => c > 0);
  return bad.length <= 1 || (bad.length === 2 && Math.min(...bad) <= 1);
}

function within(erasure: Erasure, mode: Mode, outs: readonly Out[]): boolean {
  if (mode === 'force') return true;
  if (mode === 'strong') return outs.length <= 1;
  if (erasure !== 'mirror-3-dc') return outs.length <= PARITY[erasure];
  return realmsFit([...Map.groupBy(outs, ({ realm }) => realm).values()].map(({ length }) => length));
}

/** The group's unavailable VDisks, including `v`. Those that are down only with `v`'s own node or disk are omitted. */
function outsOf(
  context: CheckContext,
  v: number,
  g: number,
  counts: (u: number) => boolean = () => true,
): readonly Out[] {
  const { fleet } = context;
  const outs: Out[] = [];
  for (const u of fleet.membersOf(g)) {
    if (u === v || (counts(u) && isOut(context, u, v)))
      outs.push({ vdisk: u, realm: fleet.vdiskRealm[u] as number });
  }
  return outs;
}

function isOut(context: CheckContext, u: number, v: number): boolean {
  const { fleet } = context;
  if (fleet.vdiskStatus[u] !== VDISK.down) return fleet.vdiskStatus[u] === VDISK.locked;
  const sameNode = fleet.vdiskNode[u] === fleet.vdiskNode[v];
  const sameDisk = fleet.vdiskDisk[u] === fleet.vdiskDisk[v];
  if (!fleet.vdiskOk(u)) return true;
  if (fleet.state(fleet.vdiskNode[u] as number) !== 'up' && !sameNode) return true;
  return !fleet.diskOk(fleet.vdiskDisk[u] as number) && !sameDisk;
}

function refsOf(context: CheckContext, u: number): ReturnType<CheckContext['fleet']['refs']> {
  const { fleet } = context;
  return [
    ...fleet.refs({ kind: 'node', index: fleet.vdiskNode[u] as number }),
    ...fleet.refs({ kind: 'disk', index: fleet.vdiskDisk[u] as number }),
    ...fleet.refs({ kind: 'vdisk', index: u }),
  ];
}

/** The request already holds a VDisk of the group. */
const holds = (context: CheckContext, g: number): boolean =>
  context.fleet.membersOf(g).some((u) => refsOf(context, u).some((ref) => isHeldBy(context, ref)));

const nodeName = ({ fleet }: CheckContext, v: number): string =>
  fleet.nodes[fleet.vdiskNode[v] as number]?.name ?? '';
const isShared = ({ fleet }: CheckContext, v: number): boolean =>
  fleet.groupShared[fleet.vdiskGroup[v] as number] === 1;

/** The PDisk id, which distinguishes a node's VDisks of one group. */
const diskId = ({ fleet }: CheckContext, v: number): number | undefined =>
  fleet.diskId(fleet.vdiskDisk[v] as number);

function vdiskName(context: CheckContext, v: number): string {
  const group = context.fleet.groupNames[context.fleet.vdiskGroup[v] as number];
  const disk = isShared(context, v) ? `disk ${diskId(context, v)} of ` : '';
  return `vdisk of group ${group} on ${disk}${nodeName(context, v)}`;
}

function noParity(context: CheckContext, v: number, g: number): Refusal {
  const message = `group ${context.fleet.groupNames[g]} has no parity parts: locking ${vdiskName(context, v)} makes its data unavailable, which requires force mode`;
  return refuse('DISALLOW', 'NoParity', message, [
    { kind: 'group', group: context.fleet.groupIds[g] as number, out: [] },
  ]);
}

function oneAtATime(context: CheckContext, g: number): Refusal {
  const message = `cannot get two or more disks from the same group at the same time in partial permissions allowed mode: group ${context.fleet.groupNames[g]} allows one per refresh`;
  return refuse('DISALLOW_TEMP', 'OneAtATime', message, [
    { kind: 'group', group: context.fleet.groupIds[g] as number, out: [] },
  ]);
}

function tooMany(context: CheckContext, v: number, g: number, own: number): Refusal {
  const { fleet, mode } = context;
  const effectiveMode = modeFor(context, g);
  const id = fleet.groupIds[g] as number;
  const name = fleet.groupNames[g] as string;
  const erasure = fleet.erasures[g] as Erasure;
  // Waiting does not help if the atomic group or the host exceeds the mode by itself.
  const together = own > 0 && (!context.partial || own === context.taken.now(g));
  const impossible =
    together &&
    (context.compat.compositeNeverWaits || !within(erasure, effectiveMode, ownOuts(context, v, g)));
  if (impossible) {
    const mine = ownOuts(context, v, g);
    const nodes = [...new Set(mine.map((o) => fleet.nodes[fleet.vdiskNode[o.vdisk] as number]?.name ?? ''))];
    const message = `The request is incorrect: too many disks from the one group (${name}, ${erasure}): those of ${namesText(nodes)}`;
    return refuse('DISALLOW', 'WrongRequest', message, [{ kind: 'group', group: id, out: [] }]);
  }
  const outs = outsOf(context, v, g);
  const others = outs.filter((o) => o.vdisk !== v);
  const names = outNames(context, v, others);
  const rule = `${mode} allows ${effectiveMode === 'weak' ? weakRule(erasure) : '1'}`;
  const message = `too many unavailable vdisks: ${outs.length} of ${fleet.membersOf(g).length} in group ${name} (${erasure}) would be unavailable, ${rule}; unavailable: ${namesText(names)}`;
  const by = [{ kind: 'group' as const, group: id, out: others.map((o) => nodeKey(context, o.vdisk)) }];
  const retryAt = freeTime(context, v, others, effectiveMode);
  const locks = others.flatMap((o) => refsOf(context, o.vdisk));
  return withOwnLocks(
    context,
    locks,
    refuse('DISALLOW_TEMP', 'TooManyUnavailableVDisks', message, by, retryAt),
  );
}

const nodeKey = (context: CheckContext, u: number): string =>
  context.fleet.nodes[context.fleet.vdiskNode[u] as number]?.key ?? '';
const weakRule = (erasure: Erasure): string =>
  erasure === 'mirror-3-dc' ? 'one data centre and one disk of another' : String(PARITY[erasure]);

/** Describes the unavailable VDisks, grouped by node and cause. */
function outNames(context: CheckContext, v: number, others: readonly Out[]): readonly string[] {
  // The other VDisks of the requested node are not obstacles.
  const along = ({ vdisk: u }: Out): boolean =>
    context.fleet.vdiskNode[u] === context.fleet.vdiskNode[v] &&
    refsOf(context, u).every((ref) => ref.kind === 'tentative');
  const foreign = others.filter((out) => !along(out) || !isShared(context, v));
  const disks = new Map<string, { readonly name: string; readonly why: string; readonly ids: unknown[] }>();
  for (const { vdisk: u } of foreign.length === 0 ? others : foreign) {
    const name = nodeName(context, u);
    const why = faultAndLockText(faultText(context, u), firstLock(refsOf(context, u)));
    const known = disks.get(`${name} ${why}`);
    if (known === undefined) disks.set(`${name} ${why}`, { name, why, ids: [diskId(context, u)] });
    else known.ids.push(diskId(context, u));
  }
  return [...disks.values()].map(({ name, why, ids }) => {
    const which = isShared(context, v) ? `disk${ids.length === 1 ? '' : 's'} ${ids.join(', ')} of ` : '';
    return `${which}${name} (${why})`;
  });
}

/** Why the VDisk is unavailable apart from its locks; null if it is healthy. */
function faultText({ fleet }: CheckContext, u: number): string | null {
  const state = fleet.state(fleet.vdiskNode[u] as number);
  if (state !== 'up') return state;
  if (!fleet.diskOk(fleet.vdiskDisk[u] as number)) return 'its disk is not Normal';
  return fleet.vdiskOk(u) ? null : 'its virtual disk is not Ok';
}

/** The VDisks of the group that this evaluation has locked tentatively. */
const ownOuts = (context: CheckContext, v: number, g: number): readonly Out[] =>
  outsOf(context, v, g, (u) =>
    refsOf(context, u).some((ref) => ref.kind === 'tentative' && ref.evaluation === context.number),
  );

/** When enough of the group's locks have expired; null if their expiry is not enough. */
function freeTime(context: CheckContext, v: number, others: readonly Out[], mode: Mode): Millis | null {
  const g = context.fleet.vdiskGroup[v] as number;
  const ends = others
    .map((out) => ({ out, at: allFreeAt(refsOf(context, out.vdisk)) }))
    .filter((e): e is { out: Out; at: Millis } => e.at !== null && faultText(context, e.out.vdisk) === null)
    .sort((a, b) => a.at - b.at);
  let left = others;
  const target: Out = { vdisk: v, realm: context.fleet.vdiskRealm[v] as number };
  for (const end of ends) {
    left = left.filter((o) => o !== end.out);
    if (within(context.fleet.erasures[g] as Erasure, mode, [...left, target])) return end.at;
  }
  return null;
}
