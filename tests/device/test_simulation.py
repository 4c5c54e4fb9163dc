"""The simulated GPU catches planted mistakes."""

import pytest
import torch

from tests.device.gpu import GPU, needs_simulation

pytestmark = [pytest.mark.gpu, needs_simulation]


def change_during_upload(x):
    pinned = torch.zeros(4).pin_memory()
    pinned.to(GPU, non_blocking=True)
    pinned += 1
    torch.cuda.synchronize()


def use_on_another_stream(x):
    with torch.cuda.stream(torch.cuda.Stream()):
        return x + 1


def captured(function):
    graph = torch.cuda.CUDAGraph()
    with torch.cuda.graph(graph, stream=torch.cuda.Stream()):
        function()
    return graph


def optimize_with_two_layouts(x):
    weight = torch.ones(2, 3, 3, 3, device=GPU).contiguous(memory_format=torch.channels_last)
    parameter = torch.nn.Parameter(weight)
    parameter.grad = torch.ones(2, 3, 3, 3, device=GPU)
    torch.optim.Adam([parameter], fused=True).step()


@pytest.mark.parametrize(
    ("mistake", "message"),
    [
        (lambda x: x + torch.ones(4), "same device"),
        (lambda x: x.numpy(), "to numpy"),
        (change_during_upload, "pinned memory was changed"),
        (use_on_another_stream, "another may still be writing"),
        (lambda x: captured(lambda: x.sum().item()), "waiting is not permitted"),
        (lambda x: captured(lambda: torch.ones(4).to(GPU)), "a copy between host and device"),
        (optimize_with_two_layouts, "same layout"),
    ],
)
def test_mistake_is_caught(mistake, message):
    with pytest.raises((RuntimeError, TypeError), match=message):
        mistake(torch.ones(4, device=GPU))


def test_a_download_is_invalid_until_it_is_waited_for():
    pinned = torch.zeros(4).pin_memory()
    pinned.copy_(torch.ones(4, device=GPU), non_blocking=True)
    assert pinned.isnan().all()
    torch.cuda.synchronize()
    assert pinned.tolist() == [1.0] * 4


def test_only_replays_take_effect():
    x = torch.zeros((), device=GPU)
    graph = captured(lambda: x.add_(1.0))
    graph.replay()
    graph.replay()
    assert x.item() == 2.0
