/** The page of an HTTPRoute or GRPCRoute. */
import { Summary } from '../objects/generic-cards.tsx';
import type { KindView } from '../objects/kind-view.ts';
import { TrafficCard } from './traffic-card.tsx';

export const routeView: KindView = {
  Overview: ({ address }) => (
    <>
      <TrafficCard address={address} />
      <Summary address={address} />
    </>
  ),
};
