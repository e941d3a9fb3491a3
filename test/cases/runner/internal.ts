/** Plays scenarios of the internal layer (`cms`): permission requests sent to the lock manager. */
import { type Millis, SECOND } from '../../../src/base/units.ts';
import type { Compat } from '../../../src/maintenance/availability/compat.ts';
import { Fleet } from '../../../src/maintenance/availability/fleet.ts';
import { LockManager } from '../../../src/maintenance/availability/lockManager.ts';
import type { LockResult } from '../../../src/maintenance/availability/requests.ts';
import { ydbReason } from '../../../src/maintenance/availability/tasks.ts';
import type {
  Action,
  DiskRef,
  LockState,
  Mode,
  Permission,
} from '../../../src/maintenance/availability/types.ts';
import { rejectUnknownKeys } from './keys.ts';
import { type Json, type Scenario, World } from './scenario.ts';

const MODES: Readonly<Record<string, Mode>> = {
  max: 'strong',
  keep: 'weak',
  force: 'force',
  smart: 'smart',
  strong: 'strong',
  weak: 'weak',
};

/** What a name in a scenario stands for: a request and the permissions its answer gave. */
interface Named {
  readonly entry: string | null;
  readonly permissions: readonly string[];
}

/** Everything that went otherwise than the scenario says; empty: it passes. */
export function playInternal(scenario: Scenario, compat: Compat): readonly string[] {
  rejectUnknownKeys(scenario);
  const player = new Player(scenario, compat);
  return scenario.steps.flatMap((step, i) =>
    player.step(step).map((problem) => `step ${i + 1} (${Object.keys(step)[0]}): ${problem}`),
  );
}

class Player {
  readonly #world: World;
  readonly #compat: Compat;
  readonly #names = new Map<string, Named>();
  #manager: LockManager;

  constructor(scenario: Scenario, compat: Compat) {
    this.#world = new World(scenario.cluster);
    this.#compat = compat;
    this.#manager = this.#open();
  }

  #open(lockState?: LockState): LockManager {
    const { flags } = this.#world;
    return new LockManager(new Fleet(this.#world.spec()), lockState, {
      compat: this.#compat,
      locksPriority: flags['locks_priority'] === true,
      priorities: flags['request_priorities'] !== false,
      disabled: this.#world.disabled,
    });
  }

  step(step: Json): readonly string[] {
    const expect = (step['expect'] ?? {}) as Json;
    const [what] = Object.keys(step);
    switch (what) {
      case 'request':
        return this.#request(step, step['request'] as Json, expect);
      case 'check':
        return this.#check(step, expect);
      case 'done':
      case 'reject':
        return this.#done(step[what] as readonly string[], step['user'], expect);
      case 'approve':
        return this.#approve(step, expect);
      case 'reject_request':
        return same(
          'code',
          expect['code'] ?? 'OK',
          this.#manager.reject(this.#entry(step, 'reject_request')) ? 'OK' : 'WRONG_REQUEST',
        );
      case 'get_request':
        return this.#getRequest(step, expect);
      case 'list_requests':
        return same('count', expect['count'], this.#waiting(String(step['list_requests'])));
      case 'list_permissions':
        return same('count', expect['count'], this.#held(String(step['list_permissions'])));
      case 'notify':
        return this.#notify(step['notify'] as Json, expect);
      case 'list_notifications': {
        const owner = String(step['list_notifications']);
        const own = this.#manager.announcements().filter((a) => a.owner === owner);
        return same('count', expect['count'], own.length);
      }
      case 'restart_cms':
        this.#manager = this.#open(JSON.parse(JSON.stringify(this.#manager.lockState())) as LockState);
        return [];
      case 'set':
        this.#world.set(step['set'] as Json);
        this.#manager.replaceFleet(new Fleet(this.#world.spec()));
        this.#manager.configure({ disabled: this.#world.disabled });
        return [];
      case 'advance':
        this.#world.now += Number(step['advance']) * SECOND;
        return [];
      case 'note':
        return [];
      default:
        return [`nothing is known of ${what}`];
    }
  }

  #request(step: Json, request: Json, expect: Json): readonly string[] {
    const answer = this.#manager.request(
      {
        owner: String(request['user'] ?? 'user'),
        mode: modeOf(request['mode']),
        priority: Number(request['priority'] ?? 0),
        partial: request['partial'] === true,
        schedule: request['schedule'] === true,
        dry: request['dry'] === true,
        duration: seconds(request['duration']),
        ignoreTenants: request['tenant_policy'] === 'none',
        evict: request['evict_vdisks'] === true,
        maxInFlight: Number(request['max_inflight'] ?? 0),
        actions: this.#expanded(request['actions'] as readonly Json[]).map((action, i) => ({
          action: actionOf(action),
          at: [i, 0] as const,
        })),
      },
      this.#world.now,
    );
    return this.#answered({ ...step, as: request['as'] }, answer, answer.entry?.id ?? null, expect);
  }

  /** An action on a tenant is one on each of its nodes. */
  #expanded(actions: readonly Json[]): readonly Json[] {
    const { nodes } = this.#world.spec();
    return actions.flatMap((action) =>
      action['tenant'] === undefined
        ? [action]
        : nodes
            .filter((node) => node.tenant === action['tenant'])
            .map((node) => ({ ...action, shutdown: Number(node.key) })),
    );
  }

  #check(step: Json, expect: Json): readonly string[] {
    const id = this.#entry(step, 'check');
    if (step['mode'] !== undefined && modeOf(step['mode']) !== this.#manager.entry(id)?.mode)
      return ['a check cannot change the mode of its request'];
    const answer = this.#manager.check(id, this.#world.now, { dry: step['dry'] === true });
    return this.#answered({ ...step, as: step['as'] ?? `${step['check']}` }, answer, id, expect);
  }

  #answered(step: Json, answer: LockResult, entry: string | null, expect: Json): readonly string[] {
    const permissions = answer.granted.map((p) => p.id);
    if (typeof step['as'] === 'string') {
      const known = this.#names.get(step['as']);
      // A request that is tried again under its own name keeps what it was given before.
      this.#names.set(step['as'], {
        entry,
        permissions: [...(step['check'] === step['as'] ? (known?.permissions ?? []) : []), ...permissions],
      });
    }
    const granted = answer.granted.flatMap((p) => nodesOf(p));
    return [
      ...same('code', expect['code'], answer.code),
      ...same('reason', expect['reason'], ydbReason(answer.refusal?.reason ?? null)),
      ...same('count', expect['count'], answer.granted.length),
      ...same('granted', sorted(expect['granted']), sorted(granted)),
    ].map((problem) => (answer.refusal === null ? problem : `${problem}; ${answer.refusal.message}`));
  }

  #approve(step: Json, expect: Json): readonly string[] {
    const answer = this.#manager.approve(this.#entry(step, 'approve'), this.#world.now);
    const problems = [
      ...same('code', expect['code'], answer.code === 'ALLOW' ? 'OK' : answer.code),
      ...same('count', expect['count'], answer.granted.length),
    ];
    if (typeof step['as'] === 'string')
      this.#names.set(step['as'], {
        entry: answer.entry?.id ?? null,
        permissions: answer.granted.map((p) => p.id),
      });
    return problems;
  }

  #getRequest(step: Json, expect: Json): readonly string[] {
    const entry = this.#manager.entry(this.#entry(step, 'get_request'));
    const user = step['user'] ?? entry?.owner;
    const visible = entry !== undefined && entry.pending.length > 0 && user === entry.owner;
    const issues = entry?.pending.map((p) => (p.refusal === null ? null : ydbReason(p.refusal.reason)));
    return [
      ...same('code', expect['code'], visible ? 'OK' : 'WRONG_REQUEST'),
      ...same('actions', expect['actions'], entry?.pending.length ?? 0),
      ...same('issues', expect['issues'], issues),
    ];
  }

  #done(refs: readonly string[], user: unknown, expect: Json): readonly string[] {
    const ids = refs.flatMap((ref) => this.#permissions(ref));
    // Only YDB's internal API checks the owner. Its public API, like Belay, lets any operator complete an action.
    if (user !== undefined && ids.some((id) => this.#manager.permission(id)?.owner !== user))
      return same('code', expect['code'] ?? 'OK', 'WRONG_REQUEST');
    const unknown = ids.filter((id) => this.#manager.permission(id) === undefined);
    for (const id of ids) this.#manager.complete(id);
    return same('code', expect['code'], unknown.length === 0 ? 'OK' : 'WRONG_REQUEST');
  }

  #notify(notify: Json, expect: Json): readonly string[] {
    const from: Millis = this.#world.now + Number(notify['in_seconds'] ?? 0) * SECOND;
    const actions = (notify['actions'] as readonly Json[]).map(actionOf);
    const id = `n-${this.#manager.announcements().length + 1}-${from}`;
    this.#manager.announce({ id, owner: String(notify['user'] ?? 'user'), actions, from });
    if (typeof notify['as'] === 'string') this.#names.set(notify['as'], { entry: id, permissions: [] });
    return same('code', expect['code'], 'OK');
  }

  #entry(step: Json, verb: string): string {
    const entry = this.#names.get(String(step[verb]))?.entry ?? '';
    const owner = this.#manager.entry(entry)?.owner;
    // Checks of somebody else's request: the scenario says as whom.
    if (verb === 'check' && step['user'] !== undefined && owner !== undefined && owner !== step['user'])
      return '';
    return entry;
  }

  #permissions(ref: string): readonly string[] {
    const [name = '', which = '*'] = ref.split('.');
    const all = this.#names.get(name)?.permissions ?? [];
    return which === '*' ? all : all.slice(Number(which), Number(which) + 1);
  }

  #waiting(owner: string): number {
    return [...this.#manager.entries()].filter((e) => e.owner === owner && e.pending.length > 0).length;
  }

  #held(owner: string): number {
    this.#manager.expire(this.#world.now);
    return [...this.#manager.entries()]
      .filter((e) => e.owner === owner)
      .reduce((sum, e) => sum + e.held.length, 0);
  }
}

const seconds = (value: unknown): Millis | null => (value === undefined ? null : Number(value) * SECOND);

function modeOf(name: unknown): Mode {
  const mode = MODES[String(name ?? 'max')];
  if (mode === undefined) throw new Error(`there is no mode ${String(name)}`);
  return mode;
}

/** `restart: 0`, `shutdown: 0`, `reboot: 0`, `replace: [device…]`; text stands for a host. */
function actionOf(step: Json): Action {
  const duration = seconds(step['seconds'] ?? 60);
  if (step['replace'] !== undefined) {
    const disks = (step['replace'] as readonly string[]).map(deviceOf);
    return { type: 'lock', scope: { kind: 'disks', disks }, duration };
  }
  const what = ['restart', 'shutdown', 'reboot'].find((name) => step[name] !== undefined) ?? 'shutdown';
  const target = step[what];
  const scope: Action['scope'] =
    typeof target === 'number'
      ? { kind: 'node', node: String(target) }
      : { kind: 'host', host: String(target) };
  return {
    type: 'lock',
    scope,
    duration,
    ...(what === 'restart' ? { service: step['service'] === 'dynnode' ? 'dynnode' : 'storage' } : {}),
    ...(what === 'reboot' ? { reboot: true } : {}),
  };
}

/** `pdisk:<node>:<disk>`, `vdisk:<group>:<node>`, `path:<host>:<path>`. */
export function deviceOf(text: string): DiskRef {
  const [, kind, rest = ''] = /^(\w+):(.*)$/.exec(text) ?? [];
  const cut = rest.lastIndexOf(':');
  const [first, second] = [rest.slice(0, cut), rest.slice(cut + 1)];
  if (kind === 'path') return { kind: 'path', host: first, path: second };
  if (kind === 'pdisk') return { kind: 'id', node: first, disk: Number(second) };
  if (kind === 'vdisk') return { kind: 'vdisk', group: Number(first), node: second };
  throw new Error(`there is no device ${text}`);
}

function nodesOf({ action: { scope } }: Permission): readonly (number | string)[] {
  if (scope.kind === 'node') return [Number(scope.node)];
  return scope.kind === 'host' ? [scope.host] : [];
}

/** A difference in words; nothing is expected where the scenario says nothing. */
export function same(what: string, wanted: unknown, is: unknown): readonly string[] {
  const [a, b] = [JSON.stringify(wanted), JSON.stringify(is)];
  return wanted === undefined || a === b ? [] : [`${what}: expected ${a}, got ${b}`];
}

export const sorted = (value: unknown): unknown =>
  Array.isArray(value) ? value.map((item) => JSON.stringify(item)).sort() : value;
