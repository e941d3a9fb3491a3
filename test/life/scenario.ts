/** What events and checks work with: the installation, the two databases, the alerts and the seed's randomness. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { MongoClient } from 'mongodb';
import { makeRng, type Rng } from '../../src/base/rng.ts';
import { MINUTE, type Millis, SECOND } from '../../src/base/units.ts';
import { OPLOG_SIZE } from '../../src/model/mongodb/serverOptions.ts';
import { withOptions } from '../../src/mongodb/plan/protection/backup/fileLayout.ts';
import type { Fields } from '../support/database.ts';
import { user } from '../support/documents.ts';
import { type Receiver, startReceiver } from '../support/receiver.ts';
import { describeOptions, drawOptions } from './configuration.ts';
import { type Script, type Step, shapeAfter, shapesOf } from './draw.ts';
import { type Environment, environmentText } from './environment.ts';
import { hasOwner, hasZones, isFault, isOnS3, type Shape } from './event.ts';
import type { Period } from './judge/protection.ts';
import type { UnreplicatedWrites } from './judge/safeRemedies.ts';
import { Alerts } from './site/alerts.ts';
import { NAMESPACE } from './site/application.ts';
import { buildsFor, VERSIONS } from './site/builds.ts';
import { SHARED_HOST } from './site/network.ts';
import { NewClients } from './site/newClients.ts';
import { Owner } from './site/owner.ts';
import { Site } from './site/site.ts';
import { Subject } from './site/subject.ts';

export interface ScenarioOptions {
  readonly say: (line: string) => void;
  /** Another `belay`, such as that of a release. */
  readonly executable?: string;
  /** Judges what the clients saw, and not the backups. */
  readonly clientsOnly?: boolean;
}

const ARCHIVE_INTERVAL = '2s';

function specOf(
  {
    shards,
    series,
    storage: faulty,
    offsite,
  }: Pick<Shape, 'shards' | 'series' | 'offsite'> & { storage: string },
  members: number,
): Fields {
  const [storage, copy] = offsite === 'main' ? ['offsite', faulty] : [faulty, offsite && 'offsite'];
  const topology =
    shards === 0
      ? { type: 'ReplicaSet', members }
      : {
          type: 'ShardedCluster',
          shardCount: shards,
          mongodsPerShardCount: 1,
          configServerCount: 1,
          mongosCount: 1,
        };
  return {
    ...topology,
    version: VERSIONS[series],
    ...((shards > 0 || members === 1) && { maintenance: { interruption: 'Allowed' } }),
    backup: {
      storage,
      recoveryWindow: '14d',
      archiveInterval: ARCHIVE_INTERVAL,
      ...(copy && { copies: [{ storage: copy }] }),
    },
  };
}

/** The workload fills this in about eight minutes. */
const SMALL_OPLOG = { [OPLOG_SIZE]: 50 };

const optionsOf = ({ seed, shape, environment }: Script): Fields => ({
  ...(shape.drawnOptions && drawOptions(seed)),
  ...(environment.includes('small-oplog') && SMALL_OPLOG),
});

export function shopSpec(script: Script): Fields {
  const spec: Fields = Object.assign(specOf(script.shape, 3), ...script.steps.flat().map(({ spec }) => spec));
  if (script.shape.shards === 0) return withOptions(spec, optionsOf(script));
  const { additionalMongodConfig = {}, ...cluster } = withOptions(spec, optionsOf(script));
  return { ...cluster, shard: { additionalMongodConfig }, configSrv: { additionalMongodConfig } };
}

export class Scenario {
  readonly site: Site;
  readonly rng: Rng;
  readonly alerts: Alerts;
  readonly newClients = new NewClients();
  /** The database to which the events happen. */
  readonly shop: Subject;
  /** A database that shares a host with `shop`, and has a storage of its own. */
  readonly other: Subject;
  /** Who runs `shop`, if Belay only backs it up. */
  readonly owner: Owner | undefined;
  readonly firstVersion: string;
  readonly hasSmallOplog: boolean;
  readonly periods: Period[] = [];
  unreplicated: UnreplicatedWrites[] = [];
  readonly say: (line: string) => void;
  /** What the database is to be after the current step. */
  shape: Shape;
  /** When a stored file was last damaged. */
  damagedAt: Millis | undefined;
  comparedRestores = 0;
  readonly #environment: Environment;
  readonly #receiver: Receiver;
  /** The limit of `until`. */
  patience: Millis = 8 * MINUTE;
  #names = 0;
  #stopped = false;

  private constructor(
    site: Site,
    receiver: Receiver,
    owner: Owner | undefined,
    script: Script,
    { say }: ScenarioOptions,
  ) {
    const { seed, shape, environment } = script;
    this.#environment = environment;
    this.site = site;
    this.owner = owner;
    this.shape = shape;
    this.firstVersion = VERSIONS[shape.series];
    this.hasSmallOplog = Number(optionsOf(script)[OPLOG_SIZE]) <= 100;
    this.#receiver = receiver;
    this.rng = makeRng(seed).fork('play');
    this.say = (line) => say(`${new Date().toISOString().slice(11, 19)} ${line}`);
    this.alerts = new Alerts(receiver, this.say);
    const security = { tls: { mode: this.rng.pick(['requireTLS', 'disabled']) } };
    this.say(
      `shop has ${describeOptions(optionsOf(script))}, in the environment ${environmentText(environment)}`,
    );
    this.shop = new Subject(site.stack, 'shop', { security, ...shopSpec(script) }, owner);
    this.other = new Subject(site.stack, 'other', {
      ...specOf({ series: shape.series, shards: 0, storage: 'spare' }, 1),
      ...this.onSharedHost,
    });
  }

  static async start(script: Script, options: ScenarioOptions): Promise<Scenario> {
    const faults = script.steps.flat().filter(isFault);
    const site = await Site.start({
      executable: options.executable,
      clocks: faults.flatMap(({ clock }) => clock ?? []),
      hasMemberDisks: faults.some(({ memberDisks }) => memberDisks),
      hasPowerDisks: faults.some(({ powerDisks }) => powerDisks),
      needsS3: shapesOf(script).some(isOnS3),
      hasZones: hasZones(script.shape),
      environment: script.environment,
      builds: buildsFor(script.shape),
    });
    try {
      const owner = hasOwner(script.shape) ? await Owner.start(script.shape) : undefined;
      return new Scenario(site, await startReceiver(), owner, script, options);
    } catch (error) {
      await site.stop();
      throw error;
    }
  }

  async receiveAlerts(): Promise<void> {
    await this.site.stack.server.api.request('PUT', '/api/v1/notification-destinations/judge', {
      body: { url: this.#receiver.url },
    });
  }

  async createDatabases(): Promise<void> {
    const { stack } = this.site;
    this.say(`creating the databases in ${stack.dir}`);
    await this.receiveAlerts();
    if (this.owner !== undefined) {
      const { backup, ...spec } = await this.owner.discover(stack, '--storage', this.shape.storage);
      this.shop.spec = { ...spec, backup: { ...(backup as Fields), archiveInterval: ARCHIVE_INTERVAL } };
    }
    for (const subject of [this.other, this.shop]) {
      await stack.apply(subject.document);
      if (this.#isManaged(subject)) await stack.apply(user(subject.name));
    }
    await Promise.all([
      this.#startApplication(this.shop, SECOND / 5),
      this.#startApplication(this.other, SECOND),
    ]);
    this.shop.application.addBursts();
    if (this.#environment.includes('load')) this.shop.application.addLoad();
    void this.newClients.run(stack, this.shop, this.owner);
  }

  /** The fields of a database with a single member, which could not survive the loss of its host. */
  get onSharedHost(): Fields {
    return hasZones(this.shape) ? { placement: { hosts: [SHARED_HOST] } } : {};
  }

  get period(): Period {
    return this.periods.at(-1)!;
  }

  beginStep(step: Step): Period {
    // With a second destination, a fault of one storage excuses nothing.
    const excuses = step.filter(
      ({ group }) => !(this.shape.offsite && ['storage', 'damage'].includes(group)),
    );
    const faults = excuses.flatMap(({ allows }) => allows ?? []);
    this.periods.push({
      from: Date.now(),
      until: Number.POSITIVE_INFINITY,
      faults,
      isAlone: step.length === 1,
      hasSilentAgents: step.some((event) => isFault(event) && event.silences),
    });
    this.shape = shapeAfter(step, this.shape);
    return this.period;
  }

  /** Runs `work` on a new connection to the database, again if a fault interrupts it. */
  async asAdmin<T>(work: (client: MongoClient) => Promise<T>, login = 'databaseAdmin'): Promise<T> {
    let result: T | undefined;
    await this.until(`a command of ${login}`, async () => {
      const client = await (this.owner?.set.connect() ?? this.site.stack.connect(this.shop.name, login));
      result = await work(client).finally(() => client.close());
      return true;
    });
    return result as T;
  }

  newName(kind: string): string {
    return `${kind}${++this.#names}`;
  }

  /** Returns whether the condition came true in time. It counts as false while the control plane is down. */
  async within(limit: Millis, holds: () => boolean | Promise<boolean>): Promise<boolean> {
    for (const end = Date.now() + limit; Date.now() < end; await sleep(SECOND / 2)) {
      if (this.#stopped) throw new Error('the scenario has ended');
      if (await Promise.resolve(holds()).catch(() => false)) return true;
    }
    return false;
  }

  async until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    if (!(await this.within(this.patience, holds))) throw new Error(`not reached: ${what}`);
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    this.alerts.close();
    this.newClients.stop();
    await this.site.stop();
    await Promise.all([this.shop.stop(), this.other.stop(), this.#receiver.close()]);
    await this.owner?.set.stop();
  }

  #isManaged(subject: Subject): boolean {
    return subject === this.other || this.owner === undefined;
  }

  async #startApplication(subject: Subject, pause: Millis): Promise<void> {
    const { stack } = this.site;
    void subject.watch();
    await this.until(`${subject.name} is Ready`, () => subject.isReady);
    if (this.#isManaged(subject))
      await stack.untilPhase(`${subject.name}-app`, 'Ready', 'default', 'mongodbusers');
    const shardCollection = { shardCollection: NAMESPACE, key: { _id: 'hashed' } };
    if (subject.spec['type'] === 'ShardedCluster')
      await this.asAdmin((client) => client.db('admin').command(shardCollection), 'clusterAdmin');
    await subject.application.start(pause);
  }
}
