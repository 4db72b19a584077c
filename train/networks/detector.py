"""Define the trainable form of the networks in image_core/networks/local_strength/detectors.py."""

from torch import Tensor, nn

from image_core.networks.local_strength.detectors import WIDTH, Detector


class DetectorNetwork(nn.Module):
    """Map a detector's features, (B, planes, H, W), to log-odds, (B, 1, H/4, W/4)."""

    def __init__(self, detector: Detector) -> None:
        super().__init__()
        self.strokes = nn.Conv2d(detector.planes, WIDTH, 4, stride=2, padding=1)
        self.letters = nn.Conv2d(WIDTH, WIDTH, 2, stride=2)
        self.lines = nn.ModuleList(nn.Conv2d(WIDTH, WIDTH, 3, padding=far, dilation=far) for far in detector.reaches)
        self.odds = nn.Conv2d(WIDTH, 1, 1)

    def forward(self, features: Tensor) -> Tensor:
        found = self.letters(self.strokes(features).relu_())
        for layer in self.lines:
            found = found + layer(found.relu())
        return self.odds(found.relu())
