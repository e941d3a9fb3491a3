/** Completes work in progress in the model, so that a preview can continue past it. */
import type { Millis } from '../../../base/units.ts';
import { upgradeStep } from '../../../model/index.ts';
import type { ProcessFacts } from '../../../protocol/facts.ts';
import type { Step } from '../core/decisions.ts';
import { type MemberView, views } from '../core/interpret.ts';
import { type Model, withStarted } from '../core/prediction/model.ts';
import { recovered } from '../core/prediction/recovery.ts';
import { pendingOf } from '../core/state.ts';
import type { Desired, ObservedMember, PendingOperation } from '../core/types.ts';
import { newestRunOf, reportsNewestRun } from '../core/versions.ts';
import type { Placement } from '../lifecycle/provisioning/types.ts';
import { withDownloaded } from '../seeding/steps.ts';
import { definitionOf } from '../steps.ts';

/** Assumes that members recover, pending operations succeed and new members start. Null if nothing can be predicted. */
export function afterWaits(model: Model, now: Millis): Model | null {
  const healthy = recovered(model.observed, model.state);
  const base = healthy === null ? model : { ...model, observed: healthy };
  const completed = finished(base, now);
  if (completed === null) return null;
  const done = withExited(completed, unproven(model));
  const up = startingMembers(done).reduce((next, name) => withStarted(next, name), done);
  const seeded = model.state.members.reduce((next, { name }) => withDownloaded(next, name), up);
  return healthy === null && seeded === model ? null : seeded;
}

/** Members of a reverted upgrade whose newer binary has not run on their data. The planner waits for them to exit. */
const unproven = ({ state, observed, desired }: Model): readonly MemberView[] =>
  views(state, observed).filter((view) => {
    const given = pendingOf(state, view.member.name)?.version ?? view.member.deployedVersion;
    const newest = reportsNewestRun(view) ? newestRunOf(view) : null;
    return (
      given !== null &&
      newest !== null &&
      upgradeStep(given, desired.version) === 'down' &&
      upgradeStep(newest, desired.version) === 'same'
    );
  });

function withExited(model: Model, ended: readonly MemberView[]): Model {
  if (ended.length === 0) return model;
  const process = { kind: 'exited', since: 0, exitCode: null, signal: null, failures: 1, nextStartAt: null };
  const members = model.observed.members.map((m): ObservedMember => {
    const facts = ended.find((view) => view.member.name === m.name)?.facts;
    if (!facts) return m;
    return {
      ...m,
      facts: { ...facts, process: { ...process, message: '' } as ProcessFacts, database: null },
    };
  });
  return { ...model, observed: { ...model.observed, members } };
}

/** Null if a member being provisioned can no longer be placed. */
function finished(model: Model, now: Millis): Model | null {
  const { pending } = model.state;
  const places = placesOf(model, now);
  if (places === null) return null;
  return pending.reduce<Model>((next, one) => {
    const step = stepOf(one, model.desired, places);
    return definitionOf(step).predict(next, step, one.stepId);
  }, model);
}

/** The state does not hold pending placements, so they are computed again. */
function placesOf({ state, observed, desired }: Model, now: Millis): ReadonlyMap<string, Placement> | null {
  const sent = new Set(state.pending.filter((p) => p.action === 'import').map((p) => p.member));
  const importing = state.members.filter((m) => sent.has(m.name));
  const free = { ...state, pending: state.pending.filter((p) => !sent.has(p.member)) };
  const input = { observed, desired, state: free, now };
  const places = input.observed.place(input, importing);
  return places.ok ? places.value : null;
}

/** Reconstructs the step that started the operation. */
function stepOf(
  { action, member, version, volumeBytes }: PendingOperation,
  desired: Desired,
  places: ReadonlyMap<string, Placement>,
): Step {
  switch (action) {
    case 'deploy':
    case 'upgrade':
      return { kind: action, member, version: version ?? desired.version };
    case 'resize':
      return { kind: 'resize', member, cpus: null, memoryBytes: null };
    case 'growVolume':
      return { kind: action, member, sizeBytes: volumeBytes ?? 0 };
    case 'openRoute':
      return { kind: action, member, cidrs: desired.allowlist ?? [] };
    case 'import':
      return { kind: action, member, placement: places.get(member) ?? null };
    default:
      return { kind: action, member };
  }
}

const startingMembers = ({ state, observed }: Model): readonly string[] =>
  views(state, observed)
    .filter((v) => v.member.stage === 'deployed' && v.member.activated !== null && v.database === null)
    .map((v) => v.member.name);
