/** Reports the certificate that a member's process presents, and rotates it without a restart. */

import type { MemberFacts } from '../../protocol/facts.ts';
import type { CommandOutcome, MemberCommand, MemberGoalConfig } from '../../protocol/goalConfig.ts';
import { clientCertificate } from '../core/database/mongo.ts';
import { servedCertificate } from '../core/database/served.ts';
import { refusedHere } from '../features/commands/localRefusals.ts';
import type { MemberContext } from './context.ts';
import { certificateOf, writeCertificates } from './files.ts';

interface Options extends MemberContext {
  readonly beforeRotation: () => void;
  readonly rotated: () => void;
}

const servedBy = (config: MemberGoalConfig): ReturnType<typeof servedCertificate> =>
  servedCertificate(config.port, clientCertificate(config).clientPem);

export class MemberCertificate {
  facts: MemberFacts['certificate'] = null;
  readonly #options: Options;

  constructor(options: Options) {
    this.#options = options;
  }

  /** Without TLS, the configured certificate is reported. */
  async refresh(config: MemberGoalConfig): Promise<void> {
    const served = config.tlsMode === 'disabled' ? null : await servedBy(config);
    if (config !== this.#options.config() || !this.#options.ownsPort(config)) return;
    this.facts = served ?? certificateOf(config);
    this.#options.changed();
  }

  /** Writes the files, runs the server's command, and checks which certificate the server then presents. */
  async rotate(
    { configVersion }: Extract<MemberCommand, { kind: 'rotateCertificates' }>,
    config: MemberGoalConfig,
    run: () => Promise<CommandOutcome>,
  ): Promise<CommandOutcome> {
    if (config.configVersion !== configVersion)
      return refusedHere(
        'StaleSnapshot',
        `the agent does not have configuration ${configVersion}`,
        'transient',
      );
    this.#options.beforeRotation();
    writeCertificates(this.#options.paths, config);
    const outcome = await run();
    if (outcome.kind !== 'done') return outcome;
    const served = await servedBy(config);
    if (served === null) return refusedHere('MemberNotRunning', 'the member is not responding', 'transient');
    if (served.fingerprint !== certificateOf(config)?.fingerprint)
      return refusedHere(
        'CertificateNotTaken',
        'the process has not loaded the new certificate',
        'permanent',
      );
    if (config === this.#options.config()) {
      this.facts = served;
      this.#options.rotated();
      this.#options.changed();
    }
    return outcome;
  }
}
