/** Loads a new certificate or CA bundle into a running member. */
export type TlsStep = {
  readonly kind: 'rotateCertificate';
  readonly member: string;
  readonly configVersion: number;
  /** Only adds CAs or replaces an expired certificate, so it neither waits for other members nor holds them up. */
  readonly harmless?: true;
};
