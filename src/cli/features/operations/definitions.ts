/** Declares the subcommands for operations. */

import { usage } from '../../../base/error.ts';
import type { CliCommand } from '../../core/command.ts';
import { collect, flag, type Options, text } from '../../core/options.ts';
import type { RotateCaOptions } from './rotateCa.ts';

/** The default timeout, long enough for an initial sync. */
const DEFAULT_TIMEOUT = '6h';

const list = (options: Options, name: string): readonly string[] => options[name] as readonly string[];

/** Declares a subcommand that requests an operation. Its second argument, if it has one, is a member. */
const operation = (
  parent: CliCommand,
  type: string,
  spec: string,
  description: string,
  fieldsOf?: (options: Options) => object,
): CliCommand =>
  parent
    .subcommand(spec, description)
    .waits('the operation to finish', DEFAULT_TIMEOUT)
    .option('--plan', 'show the steps without running them')
    .run(async (c, o, name, member) =>
      (await import('./commands.ts')).requestOperation(c, name, { type, member, ...fieldsOf?.(o) }, o),
    );

export function operationCommands(program: CliCommand): void {
  memberCommands(program);
  rotateCommands(program);
  databaseCommands(program);
  const balancer = program.command('balancer').description('start or stop the balancer of a sharded cluster');
  operation(balancer, 'StartBalancer', 'on <name>', 'start the balancer');
  operation(balancer, 'StopBalancer', 'off <name>', 'stop the balancer');
  listAndCancelCommands(program);
}

/** Operations on members. */
function memberCommands(program: CliCommand): void {
  operation(program, 'Restart', 'restart <name>', 'perform a rolling restart, primary last', (o) => ({
    members: list(o, 'member'),
  }))
    .option('--member <name>', 'limit the operation to this name (repeatable)', collect, [])
    .examples(
      'belay restart orders',
      'belay restart orders --member orders-1 --no-wait',
      'belay restart orders --plan',
    );
  operation(
    program,
    'Switchover',
    'switchover <name> <member>',
    'make a member the primary of its replica set',
  ).examples('belay switchover orders orders-1');
  operation(program, 'Replace', 'replace <name> <member>', 'replace a member with a new one').examples(
    'belay replace orders orders-2',
  );
  operation(
    program,
    'Resync',
    'resync <name> <member>',
    "copy a member's data again from its replica set",
    (o) => ({ discardData: o['discardData'] }),
  )
    .option('--discard-data', "delete the member's data first, if its disk cannot hold two copies")
    .examples('belay resync orders orders-2');
  operation(program, 'Move', 'move <name> <member>', 'move a member to another host', (o) => ({
    avoidHosts: list(o, 'avoid'),
    ...(list(o, 'avoidDomain').length > 0 && { avoidDomains: list(o, 'avoidDomain') }),
    host: text(o, 'to'),
  }))
    .option('--to <host>', 'target host (default: chosen automatically)')
    .option('--avoid <host>', 'host to exclude (repeatable)', collect, [])
    .option('--avoid-domain <key=value>', 'failure domain to exclude (repeatable)', collect, [])
    .examples(
      'belay move orders orders-2 --to db4',
      'belay move orders orders-2 --avoid db3',
      'belay move orders orders-2 --avoid-domain rack=r1',
    );
  operation(
    program,
    'MoveData',
    'move-data <name> <member>',
    "move a member's data to another directory of its host, with one restart",
    (o) => ({ directory: text(o, 'to') }),
  )
    .requiredOption('--to <directory>', "existing directory on the member's host, as an absolute path")
    .examples('belay move-data orders orders-0 --to /mnt/large');
}

/** Operations on a whole database. */
function databaseCommands(program: CliCommand): void {
  operation(
    program,
    'Compact',
    'compact <name>',
    'return unused space to the file system, primary last',
    (o) => ({
      collections: list(o, 'collection'),
    }),
  )
    .option('--collection <namespace>', 'compact only db.collection or db.* (repeatable)', collect, [])
    .examples('belay compact orders --plan', 'belay compact orders --collection shop.events');
  operation(program, 'RaiseFCV', 'raise-fcv <name>', 'raise the feature compatibility version', (o) => ({
    version: text(o, 'to'),
  }))
    .option('--to <version>', 'target version as X.Y (default: the running release series)')
    .option('-y, --yes', 'skip the confirmation prompt');
  operation(
    program,
    'ResumeExpiry',
    'resume-expiry <name>',
    'let TTL indexes delete documents again after a restore',
    (o) => ({ restore: text(o, 'restore') }),
  )
    .option('--restore <name>', 'set the TTLs that this restore of collections left out')
    .examples(
      'belay resume-expiry orders',
      'belay resume-expiry orders --restore orders-20261129-100000-3fa1',
    );
  operation(
    program,
    'AcceptDataLoss',
    'accept-data-loss <name>',
    'start a new database without its earlier data, or continue despite DataMissing, Superseded, UnreplicatedWrites or a restore with an unknown outcome',
  ).summary('let a database continue although data is missing');
  operation(
    program,
    'ForceReconfig',
    'force-reconfig <name>',
    'force a reconfiguration after losing the majority',
    (o) => ({ acknowledge: acknowledged(o) }),
  )
    .option(
      '--acknowledge <risk>',
      'must be LoseUnreplicatedWrites: writes that reached only the lost members leave the database. Not needed with --plan',
    )
    .examples(
      'belay force-reconfig orders --plan',
      'belay force-reconfig orders --acknowledge LoseUnreplicatedWrites',
    );
  operation(
    program,
    'OverrideWindows',
    'override-windows <name>',
    'temporarily allow changes outside maintenance windows',
    (o) => ({ reason: overrideReason(o), end: o['end'], duration: text(o, 'for') }),
  )
    .option('--reason <text>', 'reason for the override, recorded with the requester')
    .option('--for <duration>', 'duration of the override (default: 2h)')
    .option('--end', 'end the current override')
    .examples(
      'belay override-windows orders --reason "CVE-2026-1234" --for 4h',
      'belay override-windows orders --end',
    );
  operation(program, 'RetryPatch', 'retry-patch <name>', 'try a failed or skipped automatic patch again');
  operation(
    program,
    'SkipPatch',
    'skip-patch <name>',
    'dismiss a failed automatic patch, or skip a pending one',
  );
  operation(
    program,
    'RevertPatch',
    'revert-patch <name>',
    'return to the build before the last automatic patch',
  );
  operation(program, 'Suspend', 'suspend <name>', 'stop all members and keep their data');
  operation(program, 'Resume', 'resume <name>', 'start a suspended database');
}

/** Ending an override needs no reason. */
function overrideReason(options: Options): string | undefined {
  const reason = text(options, 'reason');
  if (reason !== undefined || flag(options, 'end')) return reason;
  throw usage(
    'override-windows requires a reason',
    'pass --reason with an explanation, or --end to end the current override',
  );
}

/** The value of `--acknowledge`. Without it, the error explains the risk. A plan changes nothing, so it needs none. */
function acknowledged(options: Options): string {
  const risk = text(options, 'acknowledge');
  if (risk !== undefined) return risk;
  if (options['plan']) return 'LoseUnreplicatedWrites';
  throw usage(
    'force-reconfig discards writes that reached only the lost members',
    'see the risk with --plan; if those members are down, pass --acknowledge LoseUnreplicatedWrites',
  );
}

function rotateCommands(program: CliCommand): void {
  const rotate = program.command('rotate').description('rotate passwords, certificates or keys');
  operation(rotate, 'RotateUsers', 'users <name>', "rotate the system users' passwords", (o) => ({
    users: list(o, 'user'),
    endConnections: o['endConnections'],
  }))
    .option('--end-connections', 'also log out the clients that are connected as these users')
    .option('--user <name>', 'limit the operation to this name (repeatable)', collect, [])
    .examples('belay rotate users orders', 'belay rotate users orders --user clusterMonitor');
  operation(rotate, 'RotateTLS', 'tls <name>', 'rotate member certificates, one member at a time').examples(
    'belay rotate tls orders',
  );
  operation(
    rotate,
    'RotateKeyfile',
    'keyfile <name>',
    "replace the members' shared key, in two rolling restarts",
  ).examples('belay rotate keyfile orders');

  rotate
    .subcommand('ca [name]', 'rotate the CA of a database or of the control plane')
    .option('--all', 'rotate the CAs of the control plane and of the databases in all namespaces')
    .option('--clients-updated', 'confirm that clients trust both CAs, and switch to the new one')
    .waits('members and agents', DEFAULT_TIMEOUT)
    .examples(
      'belay rotate ca orders',
      'belay rotate ca orders --clients-updated',
      'belay rotate ca',
      'belay rotate ca --all',
    )
    .run(async (c, o, database) =>
      (await import('./rotateCa.ts')).rotateCa(c, { ...(o as RotateCaOptions), database }),
    );
}

function listAndCancelCommands(program: CliCommand): void {
  program
    .subcommand('operations [name]', 'list operations, oldest first')
    .option('-w, --watch', 'watch for changes')
    .option('-A, --all-namespaces', 'list operations in all namespaces')
    .examples(
      'belay operations orders',
      'belay describe operation orders-restart-x7k2',
      'belay wait operation orders-restart-x7k2',
    )
    .run(async (c, o, name) => (await import('./list.ts')).operations(c, name, o));
  program
    .subcommand('cancel <operation>', 'cancel an operation at the next safe point, or rehearsals/NAME')
    .waits('the operation to stop', DEFAULT_TIMEOUT)
    .run(async (c, o, name) => {
      const rehearsal = /^rehearsals?\/(.+)/i.exec(name)?.[1];
      return rehearsal === undefined
        ? (await import('./commands.ts')).cancel(c, name, o)
        : (await import('../../core/jobs.ts')).cancelJob(c, 'rehearsals', rehearsal, o);
    });
}
