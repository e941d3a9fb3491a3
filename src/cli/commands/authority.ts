/** `belay rotate ca [NAME]`: rotates the CA of a database or of the control plane. */
import { setTimeout as pause } from 'node:timers/promises';
import { belay } from '../../base/commandLine.ts';
import { BelayError } from '../../base/error.ts';
import { type Millis, SECOND } from '../../base/units.ts';
import { objectPath } from '../connection/client.ts';
import { type Context, structured } from '../context.ts';
import { asText } from '../display/output.ts';

interface Rotation {
  readonly phase: 'stable' | 'introduced' | 'switched';
  readonly waitsFor: readonly string[];
  readonly waiting: number;
  readonly ready: boolean;
  readonly notAfter: string;
  readonly fingerprint: string;
  readonly sharedWith?: readonly string[];
}

export interface RotateCaOptions {
  /** Undefined selects the control-plane CA. */
  readonly database: string | undefined;
  /** Clients have the bundle with both authorities: the new one may issue. */
  readonly clientsUpdated: boolean;
  readonly wait: boolean;
  readonly timeoutMillis: Millis;
}

const pathOf = ({ namespace }: Context, { database }: RotateCaOptions): string =>
  `${database === undefined ? '/api/v1' : objectPath('mongodb', namespace, database)}/ca/rotation`;

/** The arguments that select the database in a suggested command, with a leading space. */
const rotateCommand = (
  { namespace }: Context,
  { database }: RotateCaOptions,
  ...flags: readonly string[]
): string =>
  database === undefined
    ? belay(null, 'rotate', 'ca', ...flags)
    : belay(namespace, 'rotate', 'ca', database, ...flags);

/** How often it is asked how far it is. */
const LOOK: Millis = SECOND;

/**
 * The first call introduces a new authority and waits until everybody trusts both; with `--clients-updated` the new one
 * issues, and it waits until the old one is gone. Each can be repeated at any time: it goes on where it is.
 */
export async function rotateCa(context: Context, options: RotateCaOptions): Promise<void> {
  const begun = await context.client.request<Rotation>('GET', pathOf(context, options));
  if (options.clientsUpdated && begun.phase === 'stable') {
    const fix = `start one with: ${rotateCommand(context, options)}`;
    throw new BelayError('Refused', 'no CA rotation is in progress', { retry: 'never', fix });
  }
  if (begun.phase === 'stable') await step(context, options, 'introduce');
  const introduced = await until(context, options, (now) => now.phase !== 'introduced' || now.ready);
  if (introduced.phase !== 'introduced' || !options.clientsUpdated || !introduced.ready) {
    const end = introduced.phase === 'switched' ? await finish(context, options) : introduced;
    return show(context, options, end);
  }
  await step(context, options, 'switch');
  return show(context, options, await finish(context, options));
}

const step = (context: Context, options: RotateCaOptions, what: 'introduce' | 'switch'): Promise<Rotation> =>
  context.client.request<Rotation>('POST', pathOf(context, options), { body: { step: what } });

const finish = (context: Context, options: RotateCaOptions): Promise<Rotation> =>
  until(context, options, (now) => now.phase === 'stable' && now.ready);

async function until(
  context: Context,
  options: RotateCaOptions,
  reached: (now: Rotation) => boolean,
): Promise<Rotation> {
  const end = context.now() + options.timeoutMillis;
  let said = '';
  for (;;) {
    const now = await context.client.request<Rotation>('GET', pathOf(context, options));
    if (!options.wait || reached(now)) return now;
    const line = progress(now);
    if (line !== said && !context.quiet) context.terminal.err(line);
    said = line;
    if (context.now() > end) {
      throw new BelayError('WaitTimedOut', `the CA rotation has not finished: ${line}`, {
        retry: 'later',
        fix: 'the rotation continues in the background; run the same command to keep waiting',
      });
    }
    await pause(LOOK);
  }
}

function progress({ phase, waitsFor, waiting }: Rotation): string {
  const more = waiting > waitsFor.length ? ` and ${waiting - waitsFor.length} more` : '';
  const who = waiting === 0 ? 'every control plane to load the change' : `${waitsFor.join(', ')}${more}`;
  return `${phase}: waiting for ${who}`;
}

async function show(context: Context, options: RotateCaOptions, now: Rotation): Promise<void> {
  const format = structured(context);
  if (format !== null) {
    context.terminal.out(await asText(now, format));
    return;
  }
  context.terminal.out(summary(now, context, options));
  if (options.database !== undefined || now.sharedWith === undefined || context.quiet) return;
  const shared = now.sharedWith.length === 0 ? '' : `, shared with ${now.sharedWith.join(', ')}`;
  context.terminal.err(
    `This is the control-plane CA${shared}. Rotate a database's own CA with: belay rotate ca NAME`,
  );
}

function summary(now: Rotation, context: Context, options: RotateCaOptions): string {
  if (!now.ready || now.phase === 'switched') return progress(now);
  if (now.phase === 'stable')
    return `one CA is trusted: ${now.fingerprint}, valid until ${now.notAfter.slice(0, 10)}`;
  const bundle =
    options.database === undefined
      ? 'GET /api/v1/ca, or ca.pem in the data folder'
      : `the tlsCAFile of ${belay(context.namespace, 'connect', options.database, '--print')}`;
  return `the old and the new CA are trusted. Give clients the new bundle (${bundle}), then run: ${rotateCommand(context, options, '--clients-updated')}`;
}
