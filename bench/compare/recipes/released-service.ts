/** The service of conclave-callers.ts, to be bundled with version 0.3. */
import { serveCallers } from './conclave-callers.ts'

serveCallers(() => ({}))
