import { type Command, Option } from 'commander';

export const withNetworkFlags = (command: Command): Command =>
  command
    .option(
      '--bind-ip <ip...>',
      'private addresses that members listen on from their next start (default: all IPv4 addresses)',
    )
    .option('--public-ip <ip...>', 'local addresses for the public routes of exposed databases')
    .option(
      '--private-cidr <cidr...>',
      "ranges that may reach the members' own ports, on a host whose public and private address are the same",
    )
    .option('--public-address <name>', 'hostname that external clients use (default: the first public IP)')
    .addOption(
      new Option(
        '--route-mode <mode>',
        'how public routes are forwarded and filtered (default: auto)',
      ).choices(['auto', 'nftables', 'proxy']),
    );
