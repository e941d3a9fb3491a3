/** Notifiers on one in-memory store with a manual clock. Tests write the databases' status. */

import type { Destination } from '../../src/api/notifications.ts';
import type { Log } from '../../src/base/log.ts';
import { DAY } from '../../src/base/units.ts';
import { Engine } from '../../src/engine/engine.ts';
import type { Store } from '../../src/engine/store.ts';
import { mongodbSchema } from '../../src/model/kinds/mongodb.ts';
import type { Alert, Notification } from '../../src/protocol/notifications.ts';
import { masterKeyFrom } from '../../src/security/seal.ts';
import { openSecrets } from '../../src/security/secrets.ts';
import type { CertificateAuthority, Secrets } from '../../src/security/types.ts';
import { IncidentRecorder } from '../../src/server/features/incidents/recorder.ts';
import {
  DESTINATION_KIND,
  listDestinations,
  setDestination,
} from '../../src/server/features/notifications/destinations.ts';
import type { ReadRows } from '../../src/server/features/notifications/measurements.ts';
import { Notifier } from '../../src/server/features/notifications/notifier.ts';
import type { Send } from '../../src/server/features/notifications/send.ts';
import type { DestinationRequest } from '../../src/server/features/notifications/settings.ts';
import { SILENCE_KIND } from '../../src/server/features/notifications/silences.ts';
import { SCHEDULE_KIND } from '../../src/server/features/state/schedule.ts';
import { ManualClock } from './engine/clock.ts';
import { openMemoryStore } from './store/memory.ts';

type Fields = Readonly<Record<string, unknown>>;

export class NotifiedFleet {
  readonly clock = new ManualClock();
  readonly store: Store = openMemoryStore({ clock: this.clock });
  readonly attempts: { readonly by: string; readonly notification: Notification }[] = [];
  readonly errors: string[] = [];
  /** The receiver. */
  answer: (notification: Notification) => ReturnType<Send> = async () => null;
  /** What the agents measure. */
  rows: ReadRows = async () => [];
  caNotAfter: number = this.clock.now() + 3650 * DAY;
  readonly #engines = new Map<string, Engine>();
  readonly #secrets: Promise<Secrets> = openSecrets(this.store, masterKeyFrom(new Uint8Array(32)));

  /** Starts a control plane. */
  async start(holder: string, store: Store = this.store): Promise<void> {
    const { clock } = this;
    const ignore = (): void => {};
    const log: Log = {
      debug: ignore,
      info: ignore,
      warn: ignore,
      error: (text, fields) => void this.errors.push(`${text} ${JSON.stringify(fields)}`),
    };
    const engine = new Engine({
      store,
      clock,
      log,
      holder,
      kinds: [SCHEDULE_KIND, 'MongoDB', 'Host', DESTINATION_KIND, SILENCE_KIND],
    });
    const send: Send = (_target, notification) => {
      this.attempts.push({ by: holder, notification });
      return this.answer(notification);
    };
    const ca = { authority: { notAfter: this.caNotAfter } } as CertificateAuthority;
    const secrets = await this.#secrets;
    const installation = await this.store.initSetting('installation', 'test');
    const rows: ReadRows = (databases) => this.rows(databases);
    const agents = { host: () => null };
    const consoleUrl = (): string => 'http://127.0.0.1';
    engine.add(new IncidentRecorder({ engine, store, clock, log }));
    engine.add(
      new Notifier({ consoleUrl, engine, store, clock, log, secrets, ca, agents, installation, rows, send }),
    );
    this.#engines.set(holder, engine);
    await engine.open();
  }

  async stop(holder?: string): Promise<void> {
    for (const [name, engine] of this.#engines)
      if (name === (holder ?? name) && this.#engines.delete(name)) await engine.close();
  }

  async deps(): Promise<Parameters<typeof listDestinations>[0]> {
    return { store: this.store, clock: this.clock, secrets: await this.#secrets };
  }

  async addDestination(namespaces?: readonly string[], settings: DestinationRequest = {}): Promise<void> {
    await setDestination(await this.deps(), 'oncall', {
      url: 'http://127.0.0.1/',
      format: 'generic',
      ...(namespaces && { namespaces: [...namespaces] }),
      ...settings,
    });
    await this.clock.advance(0);
  }

  async delivery(): Promise<Destination['status'] | undefined> {
    return (await listDestinations(await this.deps()))[0]?.status;
  }

  /** Creates the database `NAMESPACE/NAME` if needed. */
  async report(database: string, value: object, fields: Fields = {}): Promise<void> {
    const [namespace = '', name = ''] = database.split('/');
    const key = { kind: 'MongoDB', namespace, name };
    const { metadata } =
      (await this.store.get(key)) ?? (await this.store.create({ ...key, spec: specWith(fields) }));
    await this.store.commit({ status: [{ key, uid: metadata.uid, value }] });
  }

  get alerts(): readonly Alert[] {
    return this.attempts.flatMap(({ notification }) => notification.alerts);
  }
}

export const specWith = (fields: Fields): unknown =>
  mongodbSchema.shape.spec.parse({ type: 'ReplicaSet', version: '8.0.23', members: 3, ...fields });
