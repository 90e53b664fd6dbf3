/** Chooses the reads that simulated clients pipeline just before a write, as ZooKeeper clients can. */
import type { WriteRequest } from '@conclave/core/internal'

/** Returns the request's own path, if any: a read of that path that is served too late would wrongly see the write. */
export function readsBefore(request: WriteRequest): readonly string[] {
  return 'path' in request ? [request.path] : []
}
