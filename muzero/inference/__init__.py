"""Models that evaluate networks or game rules for the search."""

from muzero.inference.central.batching import BatchingRule
from muzero.inference.central.messages import (
    CallReply,
    CallRequest,
    CallTransport,
    RingTicket,
    ServerInfo,
)
from muzero.inference.central.remote import RemoteModel, RingTransport
from muzero.inference.central.ring import ServerLost
from muzero.inference.central.server import InferenceServer
from muzero.inference.local import LocalModel
from muzero.inference.rules import NetworkRulesModel, RulesModel
from muzero.inference.stochastic import StochasticLocalModel
from muzero.inference.valuation import NetworkValuation, RolloutValuation, Valuation

__all__ = [
    "BatchingRule",
    "CallReply",
    "CallRequest",
    "CallTransport",
    "InferenceServer",
    "LocalModel",
    "NetworkRulesModel",
    "NetworkValuation",
    "RemoteModel",
    "RingTicket",
    "RingTransport",
    "RolloutValuation",
    "RulesModel",
    "ServerInfo",
    "ServerLost",
    "StochasticLocalModel",
    "Valuation",
]
