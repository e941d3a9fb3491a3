import type { Command } from 'commander';
import { type AddSubcommand, examples, flag, text } from '../../core/options.ts';

export function mcpCommand(program: Command, subcommand: AddSubcommand): void {
  const mcp = program.command('mcp').description('give assistants access to data');
  examples(
    subcommand(
      mcp,
      'config <name>',
      'print the configuration of an MCP client for a database',
      async (c, o, [name = '']) =>
        (await import('./commands.ts')).printConfig(c, name, flag(o, 'readWrite'), text(o, 'embedToken')),
    )
      .option('--read-write', 'use the endpoint that can change data')
      .option('--embed-token <file>', 'include the token in this file (default: refer to BELAY_MCP_TOKEN)'),
    'belay mcp config orders > .mcp.json',
  );
}
