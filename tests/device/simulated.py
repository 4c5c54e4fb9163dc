"""A simulated CUDA device for a machine without one. Call `install` before importing `muzero`.

Tensors live on a second PyTorch device (PrivateUse1, named `simulated`) and keep their values in
CPU memory. Modules of `muzero` are compiled with the literal "cuda" replaced by that name, so
`runtime.device=auto` takes every CUDA branch. The device cannot be uninstalled, so it needs a
process of its own: `pytest -p tests.device.plugin -m gpu`.

- Rejected as on CUDA: operations on two devices, `.numpy()`, fused optimizers on different memory
  layouts, and waits or host copies during a graph capture.
- Rejected although CUDA stays silent: changing pinned memory before its upload has finished, and
  using another stream's results without waiting for them. An asynchronous download reads as NaN
  until it has been waited for.
- A capture has no effect, and a replay reruns the recorded operations at the same addresses.
- Not simulated: CUDA's own kernels (cuDNN, rounding, unsupported dtypes), timing, memory use, a
  second GPU, NCCL and `torch.compile`. Child processes see no GPU.

A launch is one PyTorch operator, which on CUDA is usually one kernel and sometimes a few.
"""

import ast
import importlib.machinery
import re
import sys
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial, wraps
from pathlib import Path
from typing import Any, ClassVar

import torch
from torch import Tensor
from torch.utils._pytree import tree_leaves, tree_map

NAME = "simulated"
MEMORY_BYTES = 24 * 10**9

counts: Counter[str] = Counter()
"""Totals of `launches` (outside graphs, including copies), `replays`, `graph_kernels`, `captures`,
`syncs`, `upload_bytes`, `pageable_bytes` (uploaded from memory that is not pinned), and `own_ns`,
the CPU time that the simulation itself took."""

aten = torch.ops.aten
_ALLOCATIONS = {"empty", "empty_strided", "empty_like", "new_empty", "new_empty_strided"}
_NO_KERNEL = {*_ALLOCATIONS, "_unsafe_view", "lift_fresh", "_local_scalar_dense"}
_WAITING = {"_local_scalar_dense", "nonzero", "masked_select", "equal", "_unique2", "bincount"}
_INDEXING = {"index", "index_put", "index_put_", "_index_put_impl_"}
_FUSED_OPTIMIZERS = {"_fused_adam_", "_fused_adamw_", "_fused_sgd_"}

_libraries: list[torch.library.Library] = []  # registrations last as long as these objects
_backing = torch.device("cpu")  # where the values are; "meta" if there are none


class _ThreadState(threading.local):
    stream: "Stream | None" = None
    graph: "Graph | None" = None
    is_timed = False


_thread = _ThreadState()


def _timed(function: Callable[..., Any]) -> Callable[..., Any]:
    """Adds the CPU time of the outermost call to `counts["own_ns"]`."""

    @wraps(function)
    def timed(*args: Any, **kwargs: Any) -> Any:
        if _thread.is_timed:
            return function(*args, **kwargs)
        _thread.is_timed, start = True, time.thread_time_ns()
        try:
            return function(*args, **kwargs)
        finally:
            _thread.is_timed = False
            counts["own_ns"] += time.thread_time_ns() - start

    return timed


def _forbid_in_capture(what: str) -> None:
    if _thread.graph is not None:
        raise RuntimeError(f"CUDA error: {what} is not permitted when a stream is capturing")


class Event:
    """A point in a stream: how many operations of each stream are certain to precede it."""

    finished: ClassVar[Counter["Stream"]] = Counter()
    """The same for the host."""

    def __init__(self, clock: Counter["Stream"]) -> None:
        self._clock = clock.copy()

    @_timed
    def synchronize(self) -> None:
        _forbid_in_capture("waiting")
        counts["syncs"] += 1
        Event.finished |= self._clock
        for stream, tick in self._clock.items():
            while stream.copies and stream.copies[0][0] <= tick:
                stream.copies.pop(0)[1]()


class Stream:
    """Runs its work at once, and tracks with a vector clock what would be certain on a real GPU."""

    all: ClassVar[list["Stream"]] = []

    def __init__(self, device: object = None, priority: int = 0) -> None:
        self.clock: Counter[Stream] = Counter()
        self.copies: list[tuple[int, Callable[[], None]]] = []
        """Asynchronous copies, each with its tick and the function that completes it."""
        Stream.all.append(self)

    def wait_stream(self, other: "Stream") -> None:
        self.clock |= other.clock

    def record_event(self) -> Event:
        return Event(self.clock)

    def synchronize(self) -> None:
        self.record_event().synchronize()

    def use(self, tensors: list[Tensor], written: list[Tensor]) -> None:
        """Registers an operation on `tensors` that writes `written`."""
        self.clock[self] += 1
        for tensor in tensors:
            writer, tick = getattr(tensor.untyped_storage(), "last_write", (self, 0))
            if tick > max(self.clock[writer], Event.finished[writer]):
                raise RuntimeError("race: a stream uses what another may still be writing")
        for tensor in written:
            tensor.untyped_storage().last_write = self, self.clock[self]


_default_stream = Stream()


def _current_stream(device: object = None) -> Stream:
    return _thread.stream or _default_stream


@contextmanager
def _on_stream(stream: Stream) -> Iterator[None]:
    before, _thread.stream = _thread.stream, stream
    try:
        yield
    finally:
        _thread.stream = before


def _synchronize(device: object = None) -> None:
    Event(Counter({stream: stream.clock[stream] for stream in Stream.all})).synchronize()


class Graph:
    """Replaces `torch.cuda.CUDAGraph`."""

    def __init__(self) -> None:
        self.operations: list[tuple[Any, Any, Any, Any]] = []
        self.before: dict[int, tuple[torch.UntypedStorage, torch.UntypedStorage]] = {}
        """During the capture: each storage that it has used, with a copy of its earlier content."""

    def remember(self, tensors: list[Tensor]) -> None:
        for storage in (tensor.untyped_storage() for tensor in tensors if not tensor.is_meta):
            if id(storage) not in self.before:
                self.before[id(storage)] = storage, storage.clone()

    @_timed
    @torch.inference_mode()
    def replay(self) -> None:
        counts["replays"] += 1
        counts["graph_kernels"] += len(self.operations)
        if _backing.type == "meta":
            return
        for op, args, kwargs, recorded in self.operations:
            outputs, fresh = _tensors(recorded), _tensors(op(*args, **kwargs))
            _current_stream().use(_tensors((args, kwargs)), outputs or _tensors(args[0]))
            for output, values in zip(outputs, fresh, strict=True):
                if output.data_ptr() != values.data_ptr():
                    output.copy_(values)


@contextmanager
def _capture(graph: Graph, stream: Stream, **_: object) -> Iterator[None]:
    _synchronize()
    _thread.graph = graph
    try:
        with _on_stream(stream):
            yield
        counts["captures"] += 1
    finally:
        _thread.graph = None
        # The operations ran to give their outputs shapes, but a real capture changes nothing.
        for storage, content in graph.before.values():
            storage.copy_(content)
        graph.before.clear()


class DeviceTensor(Tensor):
    """A tensor on the simulated device."""

    __torch_function__ = torch._C._disabled_torch_function_impl

    @staticmethod
    def __new__(cls, values: Tensor) -> "DeviceTensor":
        layout = values.shape, values.stride(), values.storage_offset()
        self = Tensor._make_wrapper_subclass(cls, *layout, dtype=values.dtype, device=f"{NAME}:0")
        # Not an attribute of the tensor, because `parameter.data = ...` swaps only the storage.
        self.untyped_storage().values = values
        return self

    def __repr__(self) -> str:
        return f"DeviceTensor({_values(self)!r})"

    def __deepcopy__(self, memo: dict[int, Any]) -> Tensor:
        copy = memo[id(self)] = self.detach().clone().requires_grad_(self.requires_grad)
        vars(copy).update(vars(self))
        return copy

    def numpy(self, *, force: bool = False) -> Any:
        if not force:
            raise TypeError("can't convert cuda:0 device type tensor to numpy. Use Tensor.cpu()")
        return self.detach().cpu().numpy()

    def tolist(self) -> Any:
        return self.detach().cpu().tolist()

    def record_stream(self, stream: Stream) -> None:
        """Does nothing, because the simulation never reuses memory."""

    @classmethod
    @_timed
    def __torch_dispatch__(cls, op: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        # In inference mode, composite operators such as `linear` arrive undecomposed.
        if op is aten.lstm_cell.default:
            return _lstm_cell(*args)
        if op is aten.gru_cell.default:
            return _gru_cell(*args)
        if torch._C._dispatch_has_kernel_for_dispatch_key(op.name(), "CompositeImplicitAutograd"):
            key = torch._C.DispatchKey.CompositeImplicitAutograd
            return op._op_dk(key, *args, **(kwargs or {}))
        return _run(op, *args, **(kwargs or {}))


def _values(x: Any) -> Any:
    return x.untyped_storage().values if isinstance(x, DeviceTensor) else x


def _tensors(tree: Any) -> list[Tensor]:
    return [leaf for leaf in tree_leaves(tree) if isinstance(leaf, Tensor)]


@_timed
def _transfer(target: Tensor, source: Tensor, non_blocking: bool = False) -> Tensor:
    """Copies between the host and the device."""
    _forbid_in_capture("a copy between host and device")
    stream, is_upload = _current_stream(), isinstance(target, DeviceTensor)
    on_host, on_device = (source, _values(target)) if is_upload else (target, _values(source))
    is_pinned = getattr(on_host.untyped_storage(), "pinned", False)
    counts["launches"] += 1
    if is_upload:
        counts["upload_bytes"] += on_device.nbytes
        counts["pageable_bytes"] += 0 if is_pinned else on_device.nbytes
    stream.use([on_device], [on_device] if is_upload else [])
    if not on_device.is_meta:
        _values(target).copy_(_values(source))
    elif not is_upload:
        on_host.zero_()
    if not non_blocking or not (is_pinned or is_upload):
        stream.synchronize()  # as PyTorch does after every blocking copy
    elif is_pinned and not on_device.is_meta:
        sent = on_host.clone()
        if not is_upload and on_host.is_floating_point():
            on_host.fill_(torch.nan)
        stream.copies.append((stream.clock[stream], partial(_complete, on_host, sent, is_upload)))
    return target


@torch.inference_mode()
def _complete(on_host: Tensor, sent: Tensor, is_upload: bool) -> None:
    if not is_upload:
        on_host.copy_(sent)
    elif not torch.equal(sent, on_host):
        raise RuntimeError("race: pinned memory was changed while it was being uploaded")


def _check(op: Any, name: str, args: Any, kwargs: Any) -> None:
    """Raises the errors that CUDA would raise for these arguments."""
    checked = (args[0], args[2:]) if name in _INDEXING else (args, kwargs)
    on_host = [t for t in _tensors(checked) if not isinstance(t, DeviceTensor) and t.dim() > 0]
    if op._schema.is_mutable:
        on_host += [t for t in _tensors(args[0]) if not isinstance(t, DeviceTensor)]
    if on_host:
        raise RuntimeError(f"Expected all tensors to be on the same device, but found two ({op})")
    if name in _FUSED_OPTIMIZERS:
        for group in zip(*(tensors for tensors in args[:3] if tensors), strict=True):
            layouts = {
                (
                    t.dtype,
                    *(step for step, size in zip(t.stride(), t.shape, strict=True) if size > 1),
                )
                for t in group
            }
            if len(layouts) > 1:
                raise RuntimeError("params, grads and optimizer state must have the same layout")


@_timed
def _run(op: Any, *args: Any, **kwargs: Any) -> Any:
    """Runs an operator that involves the device."""
    name = op.overloadpacket.__name__
    if name == "copy_" and isinstance(args[0], DeviceTensor) != isinstance(args[1], DeviceTensor):
        return _transfer(*args)
    destination = kwargs.get("device")
    if name == "_to_copy" and destination and destination.type != args[0].device.type:
        is_upload = destination.type == NAME
        copy = torch.empty_like(
            _values(args[0]),
            dtype=kwargs.get("dtype"),
            device=_backing if is_upload else "cpu",
            memory_format=kwargs.get("memory_format") or torch.preserve_format,
        )
        if not is_upload and kwargs.get("non_blocking"):
            copy.untyped_storage().pinned = True  # as in PyTorch
        target = DeviceTensor(copy) if is_upload else copy
        return _transfer(target, args[0], kwargs.get("non_blocking"))
    _check(op, name, args, kwargs)
    has_mask = False
    if name in _INDEXING:
        args = (
            args[0],
            [index if index is None else index.to(NAME) for index in args[1]],
            *args[2:],
        )
        has_mask = any(index.dtype == torch.bool for index in _tensors(args[1]))
    if name in _WAITING or has_mask:
        _current_stream().synchronize()
    stays = destination is None or destination.type == NAME
    if "device" in kwargs:
        kwargs["device"] = _backing if stays else destination
    given = {id(_values(t)): t for t in _tensors((args, kwargs))}
    used = [_values(t) for t in given.values() if isinstance(t, DeviceTensor)]
    args, kwargs = tree_map(_values, (args, kwargs))
    graph = _thread.graph
    if graph is not None:
        graph.remember(used)
    with torch.no_grad():
        is_skipped = _backing.type == "meta" and name in _FUSED_OPTIMIZERS
        result = None if is_skipped else op(*args, **kwargs)
    if torch.Tag.inplace_view in op.tags:  # the wrapper's shape has to follow
        with torch._C._DisableTorchDispatch():
            meta = torch._C.DispatchKey.Meta
            aten.as_strided_.default._op_dk(meta, given[id(result)], result.shape, result.stride())
    elif not op.is_view and name not in _NO_KERNEL:
        if graph is None:
            _current_stream().use(used, _tensors(result) or _tensors(args[0]))
            counts["launches"] += 1
        else:
            graph.operations.append((op, args, kwargs, result))

    def wrap(x: Any) -> Any:
        if not isinstance(x, Tensor) or not stays:
            return x
        if op._schema.is_mutable and id(x) in given:
            return given[id(x)]
        with torch.inference_mode(x.is_inference()):
            return DeviceTensor(x)

    return tree_map(wrap, result)


def _lstm_cell(x: Tensor, state: Any, *weights: Tensor) -> tuple[Tensor, Tensor]:
    """Replaces CUDA's fused LSTM cell, with about seven more launches."""
    input_weight, hidden_weight, input_bias, hidden_bias = weights
    linear = torch.nn.functional.linear
    gates = linear(x, input_weight, input_bias) + linear(state[0], hidden_weight, hidden_bias)
    admit, forget, candidate, output = gates.chunk(4, 1)
    cell = forget.sigmoid() * state[1] + admit.sigmoid() * candidate.tanh()
    return output.sigmoid() * cell.tanh(), cell


def _gru_cell(x: Tensor, state: Tensor, *weights: Tensor) -> Tensor:
    """Replaces CUDA's fused GRU cell."""
    input_weight, hidden_weight, input_bias, hidden_bias = weights
    linear = torch.nn.functional.linear
    from_input = linear(x, input_weight, input_bias).chunk(3, 1)
    from_state = linear(state, hidden_weight, hidden_bias).chunk(3, 1)
    reset, update = ((from_input[gate] + from_state[gate]).sigmoid() for gate in (0, 1))
    candidate = (from_input[2] + reset * from_state[2]).tanh()
    return candidate + update * (state - candidate)


def _register_operators() -> None:
    library = torch.library.Library("aten", "IMPL")
    factories = (
        *(aten.empty.memory_format, aten.empty_strided.default, aten.scalar_tensor.default),
        *(aten.zeros.default, aten.ones.default, aten.full.default, aten.eye.default, aten.eye.m),
        *(aten.arange.default, aten.arange.start, aten.arange.start_step),
    )
    for op in factories:
        library.impl(op, partial(_run, op), "PrivateUse1")

    def copy_from(source: Tensor, target: Tensor, non_blocking: bool = False) -> Tensor:
        return _transfer(target, source, non_blocking)

    library.impl("_copy_from", copy_from, "PrivateUse1")
    for key in ("AutogradPrivateUse1", "PrivateUse1"):
        library.impl("lstm_cell", _lstm_cell, key)
        library.impl("gru_cell", _gru_cell, key)
    _libraries.append(library)


def _register_autocast() -> None:
    """Applies CUDA's autocast lists, which PyTorch's C++ header contains."""
    header = (Path(torch.__file__).parent / "include/ATen/autocast_mode.h").read_text()
    library, fallback = torch.library.Library("aten", "IMPL"), torch.library.Library("_", "IMPL")
    fallback.fallback(torch.library.fallthrough_kernel, "AutocastPrivateUse1")
    autocast_key = torch._C.DispatchKeySet(torch._C.DispatchKey.AutocastPrivateUse1)

    def cast(x: Any, dtype: torch.dtype) -> Any:
        is_eligible = isinstance(x, DeviceTensor) and x.is_floating_point()
        return x.to(dtype) if is_eligible and x.dtype != torch.float64 else x

    def call(op: Any, policy: str, *args: Any, **kwargs: Any) -> Any:
        stays_low = policy == "PROMOTE" and all(t.dtype != torch.float32 for t in _tensors(args))
        is_low = policy == "LOWER_PRECISION_FP" or stays_low
        dtype = torch.get_autocast_dtype(NAME) if is_low else torch.float32
        with torch._C._ExcludeDispatchKeyGuard(autocast_key):
            return op(*tree_map(partial(cast, dtype=dtype), args), **kwargs)

    for policy in ("LOWER_PRECISION_FP", "FP32", "FP32_SET_OPT_DTYPE", "PROMOTE"):
        listed = re.search(rf"#define AT_FORALL_{policy}\(_\)(.*?)\n\n", header, re.DOTALL)[1]
        for name, overload in re.findall(r"_\((\w+)(?:, (\w+))?\)", listed):
            op = getattr(getattr(aten, name), overload or "default")
            library.impl(op, partial(call, op, policy), "AutocastPrivateUse1")
    _libraries.extend([library, fallback])


def _register_pinned_memory() -> None:
    """Simulates pinned memory. Like PyTorch, it reuses buffers, in sizes of powers of two."""
    empty, buffers = torch.empty, []

    def allocate(*size: Any, pin_memory: bool = False, **options: Any) -> Tensor:
        if not pin_memory:
            return empty(*size, **options)
        like = empty(*size, **options, device="meta")
        num_bytes = 1 << max(3, (like.nbytes - 1).bit_length())
        for buffer in buffers:
            # The buffer and its storage's Python object are the only owners of a free one.
            storage = buffer.untyped_storage()
            if len(buffer) == num_bytes and torch._C._storage_Use_Count(storage._cdata) == 2:
                break
        else:
            with torch.inference_mode(False):
                buffer = empty(num_bytes, dtype=torch.uint8)
            buffer.untyped_storage().pinned = True
            buffers.append(buffer)
        return buffer[: like.nbytes].view(like.dtype).view(like.shape)

    torch.empty = allocate
    Tensor.pin_memory = lambda x: allocate(x.shape, dtype=x.dtype, pin_memory=True).copy_(x)


def _rename_cuda_in_muzero() -> None:
    loader = importlib.machinery.SourceFileLoader
    get_code = loader.get_code

    def renamed(self: Any, name: str) -> Any:
        if not name.startswith("muzero.") or b'"cuda"' not in (source := self.get_data(self.path)):
            return get_code(self, name)
        tree = ast.parse(source)
        for node in ast.walk(tree):
            if isinstance(node, ast.Constant) and node.value == "cuda":
                node.value = NAME
        return compile(tree, self.path, "exec", dont_inherit=True)

    loader.get_code = renamed


def install(*, computes: bool = True) -> None:
    """Makes this process see one GPU.

    Args:
        computes: If false, device tensors have shapes but no values, and downloads give zeros. This
            counts the operations of a full-size network in seconds.
    """
    global _backing
    from torch.optim import optimizer
    from torch.utils import _foreach_utils, backend_registration

    class Backend(backend_registration._DummyBackendModule):
        def get_amp_supported_dtype(self) -> list[torch.dtype]:
            return [torch.bfloat16, torch.float16]

    def is_available() -> bool:
        """PyTorch itself must not try to use CUDA."""
        return not sys._getframe(1).f_globals["__name__"].startswith("torch")

    _backing = torch.device("cpu" if computes else "meta")
    backend_registration._setup_privateuseone_for_python_backend(NAME, Backend())
    importlib.import_module("torch._dynamo")  # inspects the real functions when it is imported
    _register_operators()
    _register_autocast()
    _register_pinned_memory()
    for module in (optimizer, _foreach_utils):
        module._foreach_supported_types.append(DeviceTensor)
    torch.autograd.set_multithreading_enabled(False)
    vars(torch.cuda).update(
        is_available=is_available,
        device_count=lambda: 1,
        get_device_name=lambda device=None: "simulated GPU",
        get_device_capability=lambda device=None: (8, 9),
        mem_get_info=lambda device=None: (MEMORY_BYTES, MEMORY_BYTES),
        max_memory_reserved=lambda device=None: 0,
        Stream=Stream,
        stream=_on_stream,
        current_stream=_current_stream,
        synchronize=_synchronize,
        CUDAGraph=Graph,
        graph=_capture,
        graph_pool_handle=lambda: None,
        is_current_stream_capturing=lambda: _thread.graph is not None,
    )
    _rename_cuda_in_muzero()
