import type { CliCommand } from '../../core/command.ts';
import { flag, text } from '../../core/options.ts';

export function mcpCommand(program: CliCommand): void {
  const mcp = program.command('mcp').description('give assistants access to data');
  mcp
    .subcommand('config <name>', 'print the configuration of an MCP client for a database')
    .option('--read-write', 'use the endpoint that can change data')
    .option('--embed-token <file>', 'include the token in this file (default: refer to BELAY_MCP_TOKEN)')
    .examples('belay mcp config orders > .mcp.json')
    .run(async (c, o, name) =>
      (await import('./commands.ts')).printConfig(c, name, flag(o, 'readWrite'), text(o, 'embedToken')),
    );
}
