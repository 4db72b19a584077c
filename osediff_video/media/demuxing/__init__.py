"""Feed a file or a pipe to FFmpeg's demuxer, and read the timestamps and track headers of a container."""
